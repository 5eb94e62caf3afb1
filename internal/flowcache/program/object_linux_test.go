//go:build programs

package program

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cilium/ebpf"
	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

var update = flag.Bool("update", false, "rewrite bpf/cache.o")

// content omits the type information, which depends on the versions of the headers.
func content(t *testing.T, object []byte) map[string]string {
	t.Helper()
	spec, err := ebpf.LoadCollectionSpecFromReader(bytes.NewReader(object))
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for name, p := range spec.Programs {
		for _, instruction := range p.Instructions {
			all[name] += fmt.Sprintln(instruction)
		}
	}
	for name, m := range spec.Maps {
		all[name] = m.String()
	}
	for name, v := range spec.Variables {
		all[name] = fmt.Sprint(v.Offset, v.Size())
	}
	return all
}

func TestObjectMatchesSource(t *testing.T) {
	const clang = "clang-19"
	headers := machine.Need{File: "/usr/include/bpf/bpf_helpers.h", Package: "libbpf-dev"}
	if err := machine.Install(t.Context(), t.Output(), machine.Need{File: clang, Package: clang}, headers); err != nil {
		t.Fatal(err)
	}
	args := strings.Fields("-target bpfel -mcpu=v3 -O2 -g -Wall -Wextra -Werror -fno-strict-aliasing -fdebug-compilation-dir=. -c cache.c -o -")
	architectures, _ := filepath.Glob("/usr/include/*-linux-gnu")
	for _, dir := range architectures {
		args = append(args, "-idirafter", dir)
	}
	compiled, err := machine.Run(t.Context(), "bpf", clang, args...)
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile("bpf/cache.o", []byte(compiled), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if diff := cmp.Diff(content(t, []byte(compiled)), content(t, object)); diff != "" {
		t.Errorf("bpf/cache.o is outdated; run make bpf (-source +object):\n%s", diff)
	}
}
