//go:build e2e

package e2e

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/internal/platform/version"
	"github.com/lvs-operator/lvs-operator/test/readme"
)

var tutorials = flag.Bool("tutorials", false, "follow the manual's tutorials, each on a lab of its own")

// newTutorialLab starts nodes that have the images, but no director label.
func newTutorialLab(t *testing.T, count int) *suite {
	if !*tutorials {
		t.Skip("make e2e-all PART=tutorials runs it")
	}
	nodes := cluster.Defaults(*labName)
	nodes.Directors, nodes.Workers = count, 0
	s := newLab(t, nodes)
	var err error
	s.deployment, err = deploy.New(t.Context(), s.lab, os.Stdout)
	noError(t, err)
	for _, node := range nodes.Nodes() {
		s.setDirectorLabel(t, node.Name, nil)
		s.nameImages(t, node.Name)
	}
	return s
}

// nameImages gives the lab's images the names that the tutorials use.
func (s *suite) nameImages(t *testing.T, node string) {
	own := strings.NewReplacer("image.repository=", "", ",image.tag=", ":").Replace(s.deployment.ImageValues())
	names := map[string]string{own: "lvs-operator.local/lvs-operator:v" + version.Source, cluster.ResponderImage: "docker.io/library/nginx:stable"}
	for image, name := range names {
		// A node that has just booted may not have the image yet.
		await(t, 3*time.Minute, func() string {
			if _, err := s.lab.Output(t.Context(), node, "ctr", "-n", "k8s.io", "images", "tag", image, name); err != nil {
				return err.Error()
			}
			return ""
		})
	}
}

func TestTutorialQuickStart(t *testing.T) {
	s := newTutorialLab(t, 3)
	r := s.newReader(t, "quickstart.md")
	r.varying = regexp.MustCompile(`director\d|Active|Standby|[01]/1`)
	r.followUntil(t, "## 4.")
	const announcer = "kubectl get virtualservers -o jsonpath={..display.directors}"
	active := r.run(t, announcer, "")
	s.runRunbooks(t, active)
	r.unread = strings.ReplaceAll(r.unread, director1, active)
	r.followUntil(t, "Then return the node")
	r.run(t, announcer+" | grep -v "+active, "")
	r.run(t, "curl -sf -m 3 http://192.168.11.240/", "")
	r.followUntil(t, "## 5.")
	s.rollBackBrokenImage(t, r)
	r.followUntil(t, "## Upgrade")
}

// rollBackBrokenImage upgrades to a new tag whose image lacks the programs, and then follows the guide's rollback.
func (s *suite) rollBackBrokenImage(t *testing.T, r *reader) {
	for _, node := range s.lab.Config().Nodes() {
		s.run(t, node.Name, "ctr", "-n", "k8s.io", "images", "tag", cluster.ResponderImage, "lvs-operator.local/lvs-operator:broken")
	}
	readme.MergeValues(t, filepath.Join(r.dir, "values.yaml"), "image: {tag: broken}")
	guide := s.newReader(t, "upgrade.md")
	r.run(t, indentedCommand.FindString(guide.skipUntil(t, "## Roll back")), "")
	r.run(t, "kubectl get pods -n lvs-operator-system | grep -E 'director.*(Error|BackOff)'", "")
	r.run(t, "curl -sf -m 3 http://192.168.11.240/", "")

	for _, command := range indentedCommand.FindAllString(guide.skipUntil(t, "## Versions"), -1) {
		r.run(t, strings.ReplaceAll(command, "REVISION", "1"), "")
	}
	s.awaitImage(t, func(image string) bool { return strings.HasSuffix(image, ":v"+version.Source) })
	r.run(t, "curl -sf -m 3 http://192.168.11.240/", "")
}

// runRunbooks runs the first command of each runbook against a healthy cluster with one VirtualServer.
func (s *suite) runRunbooks(t *testing.T, director string) {
	r := s.newReader(t, "runbooks.md")
	r.run(t, "go install ./cmd/kubectl-lvs", "")
	const firstName = " -o jsonpath={.items[0].metadata.name}"
	placeholders := strings.NewReplacer("NODE", director, "NAMESPACE", "default", "VIP", "192.168.11.240",
		"POD", r.run(t, "kubectl -n lvs-operator-system get pods"+firstName, ""),
		"vs/NAME", "vs/"+r.run(t, "kubectl get virtualservers"+firstName, ""))
	commands := regexp.MustCompile(`(?m)^    kubectl .*`).FindAllString(r.unread, -1)
	if len(commands) == 0 {
		t.Fatal("the runbooks have no commands")
	}
	slices.Sort(commands)
	for _, command := range slices.Compact(commands) {
		r.run(t, placeholders.Replace(command), "")
	}
}

// installKeepalived gives a node Debian's keepalived, and a systemctl that starts and stops it.
func (s *suite) installKeepalived(t *testing.T, r *reader, node, config string) {
	dir, err := cache.Default()
	noError(t, err)
	bundle, err := machine.UnpackProgram(t.Context(), dir, "keepalived", "/usr/sbin/keepalived", t.Output())
	noError(t, err)
	systemctl := `#!/bin/sh
if [ "$1" = enable ]; then exec ` + strings.Join(bundle.Command("/opt/keepalived"), " ") + ` </dev/null >/dev/null 2>&1; fi
kill "$(cat /run/keepalived.pid)"
while [ -e /run/keepalived.pid ]; do sleep 1; done`
	const script = `set -e; mkdir -p /opt/keepalived /etc/keepalived; modprobe ip_vs
echo "$1" >/etc/keepalived/keepalived.conf; echo "$2" >/bin/systemctl; chmod +x /bin/systemctl`
	s.run(t, node, "sh", "-c", script, "sh", config, systemctl)
	r.run(t, "tar -C "+bundle.Dir+" -c . | ssh "+node+" sudo tar -C /opt/keepalived -x", "")
}

func TestTutorialKeepalived(t *testing.T) {
	s := newTutorialLab(t, 2)
	r := s.newReader(t, "guides/from-keepalived.md")
	master := fencedBlock.FindStringSubmatch(r.unread)[2]
	backup := strings.NewReplacer("MASTER", "BACKUP", "priority 100", "priority 99").Replace(master)
	for _, host := range []string{cluster.RS1, cluster.RS2} {
		_, err := s.deployment.RealServer(t.Context(), host, "run", "--once", "--vip", "192.168.11.200")
		noError(t, err)
	}
	for node, config := range map[string]string{director1: master, director2: backup} {
		s.installKeepalived(t, r, node, config)
		s.run(t, node, "systemctl", "enable")
	}
	r.followUntil(t, "Stop the web server")
	noError(t, s.lab.Stop(t.Context(), cluster.RS1))
	r.followUntil(t, "Start it again, and pull the plug")
	noError(t, s.lab.Start(t.Context(), cluster.RS1))
	noError(t, s.lab.Kill(t.Context(), director1))
	r.followUntil(t, "Plug it in again")
	noError(t, s.lab.Start(t.Context(), director1))
	// The lab's nodes have no disk.
	s.nameImages(t, director1)
	s.installKeepalived(t, r, director1, master)
	r.followUntil(t, "## Floating addresses")
}
