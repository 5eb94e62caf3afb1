package simulation

import (
	"bytes"
	"context"
	_ "embed" // For the template of pods.
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

//go:embed pod.yaml
var podManifest []byte

// createTemplate passes podManifest through the API server once, which adds its defaults and managed fields.
func (c *Cluster) createTemplate(ctx context.Context) error {
	if c.template != nil {
		return nil
	}
	c.template = &corev1.Pod{}
	if err := yaml.Unmarshal(podManifest, c.template); err != nil {
		return err
	}
	status := *c.template.Status.DeepCopy()
	if err := c.API.Create(ctx, c.template); err != nil {
		return err
	}
	c.template.Status = status
	return c.API.Status().Update(ctx, c.template)
}

// PodBytes returns the size of a pod in protobuf.
func (c *Cluster) PodBytes() int { return c.template.Size() }

func (c *Cluster) objectOf(p *pod) *corev1.Pod {
	object := c.template.DeepCopy()
	object.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}
	object.Namespace, object.Name = p.app.Namespace, p.name
	object.UID = p.uid
	object.ResourceVersion = ""
	object.Labels["app"] = p.app.Name
	object.Spec.NodeName = NodeName(p.node.number)
	object.Status.PodIP = p.ip
	object.Status.PodIPs = []corev1.PodIP{{IP: p.ip}}
	if !p.ready {
		object.Status.Conditions[0].Status = corev1.ConditionFalse
	}
	if p.terminating {
		object.DeletionTimestamp = new(metav1.Now())
		object.DeletionGracePeriodSeconds = new(int64(30))
	}
	return object
}

// store writes pods directly to the rig's etcd. For a whole cluster, the API server would take minutes.
func (c *Cluster) store(ctx context.Context, pods ...*pod) error {
	var puts []any
	for _, p := range pods {
		value, err := runtime.Encode(protobuf.NewSerializer(c.API.Scheme(), c.API.Scheme()), c.objectOf(p))
		if err != nil {
			return err
		}
		key := []byte("/registry/pods/" + p.app.Namespace + "/" + p.name)
		puts = append(puts, map[string]any{"requestPut": map[string][]byte{"key": key, "value": value}})
	}
	body, err := json.Marshal(map[string]any{"success": puts})
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+network.Etcd+"/v3/kv/txn", bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return fmt.Errorf("storing pods: %w", err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("storing pods: %s: %s", response.Status, text)
	}
	return err
}
