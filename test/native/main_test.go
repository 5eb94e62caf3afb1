//go:build rig

package native

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/overlay"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

var (
	sizes    = flag.String("sizes", "30,300,1000", "ascending numbers of nodes for TestBenchCluster")
	cuts     = flag.Int("cuts", 200, "power cuts for each setting of TestBenchTakeoverSettings; the other takeover benchmarks make a tenth")
	baseline = flag.String("baseline", "", "absolute path of a `checkout` that benchmarks compare with; such a run ignores -docs")
	docs     = flag.String("docs", "", "absolute path of the Markdown `page` for the tables")
	profiles = flag.String("profiles", "", "absolute path of a `directory` for the profiles of each phase")
)

// contractProgram runs the tests of internal/kernel/kerneltest with IPVS in memory.
const contractProgram = "contract"

func TestMain(m *testing.M) { rigtest.Main(m, rigtest.Options{Native: files}) }

// files runs outside the rig.
func files(ctx context.Context) (map[string]string, error) {
	tools, err := toolchain.New(os.Stdout)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(tools.Root, "out", "native-rig", "_tests") // The go command skips a name with an underscore.
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	all := map[string]string{
		"values.yaml":   filepath.Join(tools.Root, "charts/lvs-operator/values.yaml"),
		contractProgram: filepath.Join(dir, contractProgram),
	}
	inMemory, err := overlay.Write(tools.Root, tools.Root, dir)
	if err == nil {
		_, err = machine.Run(ctx, tools.Root, "go", "test", "-c", "-vet=off", "-tags=kernel", inMemory, "-o", all[contractProgram], "./internal/kernel/kerneltest")
	}
	if err == nil && rigtest.SelectsLong("TestBenchBurst") {
		err = addMetalLB(ctx, tools, all)
	}
	if err != nil || !rigtest.All() {
		return all, err
	}
	return all, errors.Join(addPeers(ctx, tools, all), addVersions(ctx, tools, dir, all))
}

// addPeers adds the other projects' programs that benchmarks run.
func addPeers(ctx context.Context, tools *toolchain.Toolchain, all map[string]string) error {
	for _, program := range []programs.Debian{programs.Nginx, programs.Wrk, programs.Keepalived} {
		bundle, err := machine.UnpackProgram(ctx, tools.Cache, program.Package, program.Path, os.Stdout)
		if err != nil {
			return err
		}
		all[program.Package] = bundle.Dir
	}
	kubernetes, err := tools.Distribution(ctx)
	for _, file := range kubernetes.Node {
		if filepath.Base(file) == "kube-proxy" {
			all["kube-proxy"] = file
		}
	}
	return err
}

// version is the prefix of a checkout's files in the rig.
type version string

const current, earlier version = "", "baseline-"

func (v version) file(name string) string { return filepath.Join(network.BinDir, string(v)+name) }

func (v version) commit(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(v.file("commit"))
	rigtest.Must(t, err)
	return string(text)
}

// column returns the heading of a version's results. Only a comparison names commits.
func (v version) column(t *testing.T) string {
	t.Helper()
	if *baseline == "" {
		return "ours"
	}
	return v.commit(t)
}

// install makes a node run this version.
func (v version) install(node *rigtest.Node) {
	node.Director.Program = v.file("director")
	node.Agent.Program = v.file("realserver")
	node.Manager.Program = v.file("manager")
}

// versions returns those that a benchmark compares, the baseline first.
func versions() []version {
	if *baseline == "" {
		return []version{current}
	}
	return []version{earlier, current}
}

func addVersions(ctx context.Context, tools *toolchain.Toolchain, dir string, all map[string]string) (err error) {
	checkouts := map[version]string{earlier: *baseline, current: cmp.Or(flag.Lookup("product").Value.String(), tools.Root)}
	for _, v := range versions() {
		name := string(v) + "commit"
		all[name] = filepath.Join(dir, name)
		commit, err := harness.Commit(ctx, checkouts[v])
		if err := errors.Join(err, os.WriteFile(all[name], []byte(commit), 0o644)); err != nil {
			return err
		}
	}
	for _, command := range []string{"director", "realserver", "manager"} {
		if *baseline != "" && err == nil {
			all[string(earlier)+command], err = rig.BuildNative(ctx, tools, *baseline, "./cmd/"+command)
		}
	}
	return err
}

func TestTableInMemoryKeepsTheKernelContract(t *testing.T) {
	out := rigtest.Sh(t, "", current.file(contractProgram)+" -test.run '^TestKernelContract$' -test.v -rapid.checks 20 -rapid.seed 1")
	if !strings.Contains(out, "--- PASS: TestKernelContract/") || strings.Contains(out, "--- SKIP") {
		t.Errorf("not all cases ran:\n%s", out)
	}
}
