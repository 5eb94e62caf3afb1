package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

// FlannelBackend is the name of a Flannel backend.
type FlannelBackend string

// Supported backends.
const (
	FlannelVXLAN  FlannelBackend = "vxlan"
	FlannelHostGW FlannelBackend = "host-gw"
)

// flannelTimeout bounds the start of Flannel on all nodes.
const flannelTimeout = 3 * time.Minute

var serverLine = regexp.MustCompile(`server: .*`)

// Flannel runs program, a build of hack/lab/flannel, on all nodes. It replaces the lab's own routes
// and rules for routed pods. Each Node object must have its PodCIDR in spec.podCIDR.
func (l *Lab) Flannel(ctx context.Context, program string, backend FlannelBackend) error {
	ctx, done := context.WithTimeout(ctx, flannelTimeout)
	defer done()
	// A node's own credentials lack permissions that Flannel needs.
	admin, err := os.ReadFile(l.Kubeconfig())
	if err != nil {
		return fmt.Errorf("reading the administrator's kubeconfig: %w", err)
	}
	admin = serverLine.ReplaceAll(admin, []byte("server: https://"+controlAddress+":"+apiPort))
	for _, n := range l.config.Nodes() {
		if err := l.startFlannel(ctx, n, program, admin, backend); err != nil {
			return fmt.Errorf("starting flannel on %s: %w", n.Name, err)
		}
	}
	for _, n := range l.config.Nodes() {
		if err := l.await(ctx, "flannel on "+n.Name, func(ctx context.Context) (bool, error) { return l.hasPodRoutes(ctx, n) }); err != nil {
			log, _ := l.Output(ctx, n.Name, "tail", "-n", "20", "/run/flannel.log")
			return fmt.Errorf("%w\n%s", err, log)
		}
	}
	return nil
}

// startFlannel removes the lab's pod routes and rules from a node, and starts Flannel there.
func (l *Lab) startFlannel(ctx context.Context, n Node, program string, admin []byte, backend FlannelBackend) error {
	file, err := os.Open(program)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	for script, input := range map[string]io.Reader{
		"test -x /run/flannel || { cat > /run/flannel; chmod +x /run/flannel; }": file,
		"cat > /run/flannel.kubeconfig":                                          bytes.NewReader(admin),
	} {
		if _, err := l.Exec(ctx, n.Name, []string{"sh", "-c", script}, wire.Streams{Stdin: input}); err != nil {
			return err
		}
	}
	link := n.lanLink()
	if l.config.SeparateManagement {
		link = managementNIC
	}
	script := l.podRouteCommands(n, "delete") + strings.ReplaceAll(strings.Join(masquerade(), "\n"), " -A ", " -D ") + fmt.Sprintf(`
		echo '{"Network": "%s", "Backend": {"Type": "%s"}}' > /run/flannel.json
		NODE_NAME=%s setsid /run/flannel --kubeconfig=/run/flannel.kubeconfig --net-conf=/run/flannel.json --iface=%s > /run/flannel.log 2>&1 &`,
		clusterCIDR, backend, n.Name, link)
	_, err = l.Output(ctx, n.Name, "sh", "-c", script)
	return err
}

// hasPodRoutes reports whether a node has routes to the routed pods of all other nodes.
func (l *Lab) hasPodRoutes(ctx context.Context, n Node) (bool, error) {
	routes, err := l.Output(ctx, n.Name, "ip", "route")
	for _, other := range l.config.Nodes() {
		if other.Name != n.Name && other.Pods == PodsRouted && !strings.Contains(routes, other.PodCIDR.String()) {
			return false, err
		}
	}
	return err == nil, err
}

// StopFlannel stops Flannel and restores the lab's own routes and rules.
func (l *Lab) StopFlannel(ctx context.Context) error {
	for _, n := range l.config.Nodes() {
		script := `kill $(pidof flannel); while pidof flannel > /dev/null; do sleep 1; done
			ip link delete flannel.1 2> /dev/null
			iptables-save | sed -n 's/^\*//p; s/^-A \(.* -j FLANNEL-.*\)/-D \1/p' | while read first rest; do
				case $first in -D) eval "iptables -w -t $table -D $rest" ;; *) table=$first ;; esac
			done
			for chain in nat:FLANNEL-POSTRTG filter:FLANNEL-FWD; do
				iptables -w -t ${chain%:*} -F ${chain#*:} 2> /dev/null && iptables -w -t ${chain%:*} -X ${chain#*:}
			done
			` + l.podRouteCommands(n, "replace") + strings.Join(masquerade(), "\n")
		if _, err := l.Output(ctx, n.Name, "sh", "-c", script); err != nil {
			return fmt.Errorf("stopping flannel on %s: %w", n.Name, err)
		}
	}
	return nil
}

// podRouteCommands returns ip route commands for the lab's routes to the pods of other nodes.
func (l *Lab) podRouteCommands(n Node, change string) string {
	var commands strings.Builder
	for _, other := range l.config.Nodes() {
		if other.Name != n.Name && other.Pods == PodsRouted {
			fmt.Fprintf(&commands, "ip route %s %s via %s 2> /dev/null\n", change, other.PodCIDR, l.config.InternalIP(other))
		}
	}
	return commands.String()
}
