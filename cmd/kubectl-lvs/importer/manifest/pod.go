package manifest

import (
	"errors"
	"regexp"

	"go.yaml.in/yaml/v3"
)

// Pod is the part of a pod's spec that the import reads.
type Pod struct {
	Containers   []Container
	NodeSelector yaml.Node `yaml:"nodeSelector"`
	Affinity     yaml.Node
}

// Container keeps values as nodes, which have a line, and accept the numbers and booleans that people leave unquoted.
type Container struct {
	Name, Image   string
	Command, Args []yaml.Node
	Env           []EnvVar
	EnvFrom       []struct {
		Prefix    string
		ConfigMap struct{ Name string } `yaml:"configMapRef"`
	} `yaml:"envFrom"`
}

// EnvVar is an environment variable. ValueFrom has one key, such as secretKeyRef.
type EnvVar struct {
	Name, Value yaml.Node
	ValueFrom   map[string]struct{ Name, Key string } `yaml:"valueFrom"`
}

// Pod returns the pod of a Pod or workload. For other kinds, it has no containers.
func (o Object) Pod() (Pod, error) {
	switch o.Kind {
	case "Pod":
		var pod struct{ Spec Pod }
		err := o.Decode(&pod)
		return pod.Spec, withoutValues(err)
	case "DaemonSet", "Deployment", "StatefulSet":
		var workload struct {
			Spec struct{ Template struct{ Spec Pod } }
		}
		err := o.Decode(&workload)
		return workload.Spec.Template.Spec, withoutValues(err)
	}
	return Pod{}, nil
}

var quotedValue = regexp.MustCompile("(?s) `.*| into .*")

// withoutValues keeps the decoder's first message, without the text that it quotes, which can be a password.
func withoutValues(err error) error {
	if mismatch, ok := errors.AsType[*yaml.TypeError](err); ok {
		return errors.New(quotedValue.ReplaceAllString(mismatch.Errors[0], ""))
	}
	return err
}
