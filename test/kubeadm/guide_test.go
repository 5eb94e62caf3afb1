//go:build e2e

package kubeadm

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// guide returns the first command of a section of the guide that contains a text.
func guide(t *testing.T, section, text string) string {
	t.Helper()
	content, err := os.ReadFile("../../docs/guides/control-plane.md")
	must(t, err)
	_, body, _ := strings.Cut(strings.ReplaceAll(string(content), "\\\n", ""), "\n## "+section+"\n")
	body, _, _ = strings.Cut(body, "\n## ")
	for line := range strings.Lines(body) {
		if strings.HasPrefix(line, "    ") && strings.Contains(line, text) {
			return strings.TrimSpace(line)
		}
	}
	t.Fatalf("the section %q of the guide has no command with %q", section, text)
	return ""
}

// The lab's nodes have one CPU, no systemd, no registry and an older etcd.
const labFlags = " --ignore-preflight-errors=NumCPU,SystemVerification,ImagePull,ExternalEtcdVersion"

const initConfig = `apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: %s}
nodeRegistration: {imagePullPolicy: Never}
skipPhases: [addon/coredns]
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
controlPlaneEndpoint: %s
kubernetesVersion: %s
imageRepository: ` + imageRepository + `
encryptionAlgorithm: ECDSA-P256
dns: {disabled: true}
etcd: {external: {endpoints: ["` + cluster.KubeadmEtcd + `"]}}
---
` + cluster.KubeadmKubeletConfig

// kubeadmInit runs a kubeadm init command, and returns a replacer for the secrets that it prints. An external etcd
// needs a configuration file, and kubeadm does not mix that with most flags, so the flags become its fields.
func (s *site) kubeadmInit(t *testing.T, command string) *strings.Replacer {
	t.Helper()
	flags := pflag.NewFlagSet("kubeadm init", pflag.ContinueOnError)
	endpoint := flags.String("control-plane-endpoint", "", "")
	advertised := flags.String("apiserver-advertise-address", "", "")
	upload := flags.Bool("upload-certs", false, "")
	must(t, flags.Parse(strings.Fields(strings.ReplaceAll(command, "NODE", addresses[first]))))
	s.pipe(t, first, fmt.Sprintf(initConfig, *advertised, *endpoint, s.version), "dd", "of=/root/kubeadm.yaml")
	output := s.sh(t, first, fmt.Sprintf("%s --config /root/kubeadm.yaml --upload-certs=%t", strings.Join(flags.Args(), " "), *upload)+labFlags)

	var secrets []string
	for placeholder, flag := range map[string]string{"TOKEN": "--token", "HASH": "-ca-cert-hash", "KEY": "--certificate-key"} {
		match := regexp.MustCompile(flag + ` (\S+)`).FindStringSubmatch(output)
		if match == nil {
			t.Fatalf("kubeadm init printed no %s:\n%s", flag, output)
		}
		secrets = append(secrets, placeholder, match[1])
	}
	return strings.NewReplacer(secrets...)
}
