//go:build install && envtest

package install

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/test/readme"
)

var (
	// example matches a block of values or manifests, or a Helm command that changes single values.
	example = regexp.MustCompile("(?m)^( *)```(yaml|yaml values)\n((?s:.*?))^ *```|^ {4,}helm upgrade lvs-operator charts/\\S+ (.* --set.*)$")
	// gitOpsGroup marks the manifests of make test-gitops.
	gitOpsGroup = regexp.MustCompile(`apiVersion: \S*(argoproj|fluxcd|cattle)[.]io/`)
	// talosKind marks the documents of a machine configuration, which are not Kubernetes objects.
	talosKind = regexp.MustCompile(`kind: (KernelModule|NetworkRule)Config`)
	shellWord = regexp.MustCompile(`'[^']*'|\S+`)
)

// These headings start a section that does not continue the examples before it.
const (
	// racksHeading starts the description of another site, with other BGP peers.
	racksHeading = "\n## Several racks\n"
	// trialHeading starts an installation that must not serve ordinary Services, which followTrial checks.
	trialHeading = "\n## Try it beside MetalLB\n"
)

// TestGuidesKeepServicesWorking applies the examples of each page in order, on top of the recommended installation.
func TestGuidesKeepServicesWorking(t *testing.T) {
	c := newRunningCluster(t)
	c.addMonitoringCRDs(t)
	c.install(t)
	top, topErr := filepath.Glob(root + "/docs/*.md")
	below, belowErr := filepath.Glob(root + "/docs/*/*.md")
	must(t, errors.Join(topErr, belowErr))
	count := 0
	for _, page := range slices.Concat([]string{root + "/README.md"}, top, below) {
		text, err := os.ReadFile(page)
		must(t, err)
		ordinary, _, _ := strings.Cut(string(text), trialHeading)
		for part := range strings.SplitSeq(ordinary, racksHeading) {
			found := examples(part)
			if count += len(found); len(found) > 0 {
				t.Run(strings.TrimPrefix(page, root+"/"), func(t *testing.T) { c.follow(t, found) })
			}
		}
	}
	t.Run("trial beside MetalLB", c.followTrial)
	if count < 20 {
		t.Errorf("found only %d examples", count)
	}

	for want, page := range map[string]string{
		"has lost":   "```yaml values\nservices: {withoutClass: false}\n```",
		"is pending": "```yaml\napiVersion: lvs-operator.io/v1alpha1\nkind: DirectorPool\nmetadata: {name: default}\nspec: {nodeSelector: {}, allow: []}\n```",
	} {
		t.Run("notices that a Service "+want, func(t *testing.T) {
			address := c.reset(t)
			c.applyExample(t, examples(page)[0])
			c.awaitServices(t, address, want)
		})
	}
}

// follow applies examples in order, and requires all Services to work after each.
func (c runningCluster) follow(t *testing.T, examples [][]string) {
	t.Helper()
	address := c.reset(t)
	for _, match := range examples {
		t.Logf("applying\n%s", match[0])
		c.applyExample(t, match)
		c.awaitServices(t, address, "")
	}
}

// followTrial requires that the trial's Service gets an address, and that a Service without a class is left to MetalLB.
func (c runningCluster) followTrial(t *testing.T) {
	page, err := os.ReadFile(root + "/docs/guides/from-metallb.md")
	must(t, err)
	_, trial, found := strings.Cut(string(page), trialHeading)
	if !found {
		t.Fatalf("the guide lacks the heading %q", trialHeading)
	}
	c.reset(t)
	c.run(t, "KUBECTL", "delete", "service", existingService)
	foreign := c.addService(t, metav1.ObjectMeta{Name: "of-metallb"})
	for _, match := range examples(trial) {
		c.applyExample(t, match)
	}
	defer c.startManager(t)()
	eventually(t, func() error {
		announced := c.announce(t)
		var own corev1.Service
		must(t, c.Client.Get(t.Context(), client.ObjectKey{Namespace: metav1.NamespaceDefault, Name: "hello-trial"}, &own))
		if ingress := own.Status.LoadBalancer.Ingress; len(ingress) == 0 || !announced[ingress[0].IP] {
			return fmt.Errorf("no address of the trial's Service is announced: %+v", own.Status)
		}
		return nil
	})
	created := foreign.ResourceVersion
	must(t, c.Client.Get(t.Context(), client.ObjectKeyFromObject(foreign), foreign))
	if foreign.ResourceVersion != created {
		t.Errorf("the manager changed a Service without a class: %+v", foreign)
	}
}

func examples(page string) [][]string {
	return slices.DeleteFunc(example.FindAllStringSubmatch(strings.ReplaceAll(page, "\\\n", " "), -1), func(match []string) bool {
		return gitOpsGroup.MatchString(match[3]) || talosKind.MatchString(match[3])
	})
}

// reset returns to the first revision with one Service, and returns that Service's address.
func (c runningCluster) reset(t *testing.T) string {
	t.Helper()
	c.run(t, "KUBECTL", "delete", "services,virtualservers,addressclaims", "-A", "-l", "component!=apiserver,!helm.sh/chart")
	c.run(t, "KUBECTL", "delete", "directorpools", "--all")
	must(t, c.helm(t, "rollback", "lvs-operator", "1", "--namespace", namespace, "--history-max=0"))
	return c.addExistingService(t)
}

func (c runningCluster) applyExample(t *testing.T, match []string) {
	t.Helper()
	indent, form, command := match[1], match[2], match[4]
	content := strings.ReplaceAll("\n"+match[3], "\n"+indent, "\n")
	file := filepath.Join(t.TempDir(), "example.yaml")
	must(t, os.WriteFile(file, []byte(readme.WithRegistry(content)), 0o600))
	switch form {
	case "yaml values":
		must(t, c.helm(t, upgradeCommand("--reuse-values", "--set", "skipCRDCheck=true", "--values", file)...))
	case "yaml":
		for _, object := range decode(t, []byte(content)) {
			target := &corev1.Namespace{}
			if target.Name = object.GetNamespace(); target.Name != "" {
				must(t, client.IgnoreAlreadyExists(c.Client.Create(t.Context(), target)))
			}
			// Examples share names, and some fields are immutable.
			if object.GetKind() != "DirectorPool" {
				object.SetNamespace(cmp.Or(target.Name, "default"))
				must(t, client.IgnoreNotFound(c.Client.Delete(t.Context(), object)))
			}
		}
		c.run(t, "KUBECTL", "apply", "-f", file)
	default:
		var arguments []string
		for _, word := range shellWord.FindAllString(command, -1) {
			arguments = append(arguments, strings.Trim(word, "'"))
		}
		must(t, c.helm(t, upgradeCommand(arguments...)...))
	}
}

func (c cluster) addMonitoringCRDs(t *testing.T) {
	t.Helper()
	c.addCRDs(t, "monitoring.coreos.com", "v1", "PodMonitor", "PrometheusRule")
}

// addCRDs defines namespaced kinds without a schema.
func (c cluster) addCRDs(t *testing.T, group, version string, kinds ...string) {
	t.Helper()
	for _, kind := range kinds {
		c.apply(t, fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %[2]s.%[3]s}, spec: {
  group: %[3]s, scope: Namespaced, names: {kind: %[1]s, plural: %[2]s}, versions: [
  {name: %[4]s, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}
`, kind, strings.ToLower(kind)+"s", group, version))
	}
	c.run(t, "KUBECTL", "wait", "--for=condition=Established", "crd", "--all")
}
