//go:build rig

package rig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// applyImport replaces the rig's pool with the unchanged output of kubectl lvs import. The exit
// status and the messages must match.
func applyImport(t *testing.T, r *rigtest.Rig, configs []string, status int, messages ...string) {
	t.Helper()
	args := "import"
	for _, config := range configs {
		args += " " + writeKeepalivedConf(t, config)
	}
	result := lvs(t, args)
	rigtest.Must(t, result.match(status, messages...))
	rigtest.Must(t, r.API.Delete(t.Context(), objects.Pool()))
	rigtest.Must(t, importertest.Apply(t.Context(), r.API, []byte(result.stdout)))
}

func writeKeepalivedConf(t *testing.T, config string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "keepalived.conf")
	rigtest.Must(t, os.WriteFile(file, []byte(config), 0o600))
	return file
}

// masterAndBackup returns a MASTER's configuration and that of its BACKUP.
func masterAndBackup(master string) []string {
	return []string{master, strings.NewReplacer("state MASTER", "state BACKUP", "priority 100", "priority 99").Replace(master)}
}

// addRankedDirector adds a director with the label that imported priorities select.
func addRankedDirector(t *testing.T, r *rigtest.Rig, host network.Host, priority string) *rigtest.Node {
	t.Helper()
	node := r.AddNode(t, host, map[string]string{objects.DirectorLabel: "true", model.PriorityLabel: priority})
	r.Directors = append(r.Directors, node)
	node.Director.Start(t)
	return node
}

func TestImportClassic(t *testing.T) {
	const vip = "192.168.11.200"
	r := rigtest.New(t)
	rigtest.AddVIP(t, network.RS1, vip)
	rigtest.AddVIP(t, network.RS2, vip)
	applyImport(t, r, masterAndBackup(importertest.Classic), 0, "nb_get_retry")
	addRankedDirector(t, r, network.Director(1), "99")
	r.AwaitReady(t, "vip-192-168-11-200-tcp-80")
	wantAnswers(t, rigtest.HTTP(vip), map[string]int{network.RS1: 10, network.RS2: 20})

	t.Run("the MASTER preempts", func(t *testing.T) {
		rigtest.Long(t)
		master := addRankedDirector(t, r, network.Director(2), "100")
		r.AwaitHolder(t, master)
		wantNoFailures(t, rigtest.Requests(t, rigtest.HTTP(vip), 30))
	})
}
