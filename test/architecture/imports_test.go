package architecture

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	root   = "../.."
	module = "github.com/lvs-operator/lvs-operator"
)

// dependencies lists the packages that match the patterns, and all that they import transitively.
func dependencies(t *testing.T, patterns ...string) []string {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", append([]string{"list", "-deps"}, patterns...)...)
	command.Dir = root
	command.Stderr = os.Stderr
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	return strings.Fields(string(out))
}

func TestDecisionsDoNotDependOnKernelPackages(t *testing.T) {
	kernel := []string{
		"github.com/vishvananda/netlink", "github.com/vishvananda/netns", "github.com/mdlayher/netlink",
		"github.com/moby/ipvs", "github.com/google/nftables", "github.com/mdlayher/packet", module + "/internal/kernel",
	}
	deciding := []string{
		"./api/...", "./controllers/...", "./internal/plan/...", "./internal/netstate", "./internal/health", "./internal/conditions", "./internal/election",
	}
	for _, dependency := range dependencies(t, deciding...) {
		for _, pkg := range kernel {
			if dependency == pkg || strings.HasPrefix(dependency, pkg+"/") {
				t.Errorf("%v depend on %s", deciding, dependency)
			}
		}
	}
}

func TestProgrammerDoesNotDependOnItsCallers(t *testing.T) {
	others := []string{"l2", "checkpoint", "director", "agent", "realserver"}
	for _, dependency := range dependencies(t, "./internal/programmer") {
		if name, ours := strings.CutPrefix(dependency, module+"/internal/"); ours && slices.Contains(others, strings.Split(name, "/")[0]) {
			t.Errorf("internal/programmer depends on internal/%s", name)
		}
	}
}

// The packages in observe change only statuses, metrics and notifications. Only the wiring may use them, so that a
// fault in one cannot move traffic.
func TestOnlyTheWiringDependsOnObservers(t *testing.T) {
	const observers = module + "/internal/director/observe/"
	isObserver := func(pkg string) bool { return strings.HasPrefix(pkg, observers) }
	parts := dependencies(t, "./internal/director/...")
	if !slices.ContainsFunc(parts, isObserver) {
		t.Fatalf("%s has no packages", observers)
	}
	parts = slices.DeleteFunc(parts, func(pkg string) bool { return isObserver(pkg) || !strings.HasPrefix(pkg, module+"/internal/director/") })
	for _, dependency := range dependencies(t, parts...) {
		if isObserver(dependency) {
			t.Errorf("a part of the director depends on %s; see go list -deps", dependency)
		}
	}
}

// A client would add hundreds of packages to each build of the simulation with the race detector.
func TestSimulationHasNoKubernetesClient(t *testing.T) {
	if slices.Contains(dependencies(t, "-test", "./test/simulation"), "k8s.io/client-go/rest") {
		t.Error("test/simulation depends on k8s.io/client-go/rest")
	}
}

func TestNetstateUsesOnlyTheStandardLibrary(t *testing.T) {
	for _, dependency := range dependencies(t, "./internal/netstate") {
		first, _, _ := strings.Cut(dependency, "/")
		if strings.Contains(first, ".") && dependency != module+"/internal/netstate" {
			t.Errorf("internal/netstate depends on %s", dependency)
		}
	}
}

// Developers must be able to test the pure packages on any operating system. make verify compiles
// them for macOS; this test only finds dependencies that have no files there.
func TestDecisionsExistOnOtherSystems(t *testing.T) {
	command := exec.CommandContext(t.Context(), "go", "list", "-deps", "-e", "-f", "{{with .Error}}{{.}}{{end}}",
		"./api/...", "./controllers/...", "./internal/plan/...", "./internal/netstate", "./internal/health", "./internal/conditions")
	command.Dir = root
	command.Env = append(os.Environ(), "GOOS=darwin", "CGO_ENABLED=0")
	out, err := command.CombinedOutput()
	if text := strings.TrimSpace(string(out)); err != nil || text != "" {
		t.Errorf("%s: %v\n%s", command, err, text)
	}
}

// The image has no ipvsadm, arping, ip or sysctl, so the programs use system calls. moby/ipvs tries
// modprobe on first use, and works without it.
func TestProductExecutesNoProgram(t *testing.T) {
	for _, folder := range []string{"api", "cmd", "controllers", "internal"} {
		err := filepath.WalkDir(filepath.Join(root, folder), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") ||
				strings.Contains(path, "/kerneltest/") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
			if err != nil {
				return err
			}
			for _, name := range executing(file) {
				t.Errorf("%s uses %s", path, name)
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	}
}

// executing lists the imports and functions by which a file could start a process.
func executing(file *ast.File) []string {
	var found []string
	for _, spec := range file.Imports {
		if path := strings.Trim(spec.Path.Value, `"`); path == "os/exec" {
			found = append(found, path)
		}
	}
	starts := []string{"os.StartProcess", "syscall.Exec", "syscall.ForkExec", "syscall.StartProcess", "unix.Exec"}
	ast.Inspect(file, func(node ast.Node) bool {
		selector, ok := node.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		if pkg, ok := selector.X.(*ast.Ident); ok && slices.Contains(starts, pkg.Name+"."+selector.Sel.Name) {
			found = append(found, pkg.Name+"."+selector.Sel.Name)
		}
		return true
	})
	return found
}
