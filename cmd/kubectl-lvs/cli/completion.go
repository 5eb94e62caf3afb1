package cli

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// completionTimeout keeps an unreachable cluster from blocking the shell.
const completionTimeout = 3 * time.Second

// complete completes a command's only argument. Errors result in fewer candidates.
func (s *session) complete(candidates func(context.Context) []string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 || s.connect() != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		found := slices.DeleteFunc(candidates(ctx), func(c string) bool { return !strings.HasPrefix(c, prefix) })
		slices.Sort(found)
		return slices.Compact(found), cobra.ShellCompDirectiveNoFileComp
	}
}

func (s *session) completeFlags(root *cobra.Command) {
	namespaces := func(ctx context.Context) []string { return s.names(ctx, "", &corev1.NamespaceList{}) }
	contexts := func(context.Context) []string {
		config, _ := s.config.ToRawKubeConfigLoader().RawConfig()
		return slices.Collect(maps.Keys(config.Contexts))
	}
	for flag, candidates := range map[string]func(context.Context) []string{"namespace": namespaces, "operator-namespace": namespaces, "context": contexts} {
		_ = root.RegisterFlagCompletionFunc(flag, func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
			return s.complete(candidates)(cmd, nil, prefix)
		})
	}
}

// names fills the list from the current namespace, and returns the objects' names with a prefix.
func (s *session) names(ctx context.Context, prefix string, list client.ObjectList) (names []string) {
	_ = s.client.List(ctx, list, client.InNamespace(s.namespace))
	_ = meta.EachListItem(list, func(item runtime.Object) error {
		object, err := meta.Accessor(item)
		if err == nil {
			names = append(names, prefix+object.GetName())
		}
		return err
	})
	return names
}

func (s *session) directors(ctx context.Context) []string {
	return s.names(ctx, "", &v1alpha1.DirectorList{})
}

func (s *session) queries(ctx context.Context) []string {
	var servers v1alpha1.VirtualServerList
	found := append(s.names(ctx, "vs/", &servers), s.names(ctx, "svc/", &corev1.ServiceList{})...)
	for i := range servers.Items {
		for _, address := range servers.Items[i].Spec.Addresses {
			found = append(found, string(address))
		}
	}
	return found
}

func (s *session) drainSubjects(ctx context.Context) []string {
	var servers v1alpha1.VirtualServerList
	s.names(ctx, "", &servers)
	found := append(s.names(ctx, "pod/", &corev1.PodList{}), s.names(ctx, "node/", &corev1.NodeList{})...)
	for i := range servers.Items {
		for _, server := range servers.Items[i].Spec.RealServers {
			found = append(found, string(server.Address))
		}
	}
	return found
}
