// Package overlay adapts a checkout to a kernel without IPVS and dummy interfaces, through the flag -overlay of go build.
// The product therefore contains nothing of the native rig, and another checkout runs on it too.
package overlay

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	module = "github.com/lvs-operator/lvs-operator/"
	// The overlay adds these packages to the checkout.
	tablePackage     = "hack/rig/memipvs"
	profilingPackage = "hack/rig/profiling"
)

// replacements has pairs of old and new text for each file. None changes a line number.
var replacements = map[string][][2]string{
	"internal/kernel/ipvs/connection_linux.go": {
		{"return lookUpFamily(ns)", "return 1, nil"},
		{"libipvs.New(ns.Path())", "memipvs.Of(ns), error(nil)"},
	},
	"internal/kernel/ipvs/commands_linux.go": {
		{"t.ns.SendBatch(", "memipvs.Of(t.ns).SendBatch("},
		{"t.ns.Execute(", "memipvs.Of(t.ns).Execute("},
	},
	"internal/kernel/ipvs/statistics_linux.go": {{"netlink.Dial(", "memipvs.Of(t.ns).Dial("}, {"*netlink.Conn", "*memipvs.Conn"}},
	"internal/kernel/ipvs/digests_linux.go":    {{"os.Open(procTable)", "memipvs.Of(t.ns).Text()"}, {`"os"`, ""}},
	"internal/kernel/ipvs/intact_linux.go":     {{"t.info.get(ctx, t.ns, getInfo, ", "memipvs.Of(t.ns).GetInfo("}},
	"internal/kernel/sysctl/sysctl.go":         {{"os.ReadFile(", "memipvs.ReadFile("}, {"os.WriteFile(", "memipvs.WriteFile("}, {`"os"`, ""}},
	// An ifb interface also holds addresses and has no ARP.
	"internal/kernel/netdev/dummy_linux.go":             {{"netlink.Dummy{", "netlink.Ifb{"}, {`!= "dummy"`, `!= "ifb"`}},
	"internal/kernel/kerneltest/netlab/netlab_linux.go": {{"netlink.Dummy{", "netlink.Ifb{"}},
}

// Write writes the overlay of a checkout into dir, and returns the flag for go build. root is this package's checkout.
// All paths are absolute.
func Write(root, checkout, dir string) (flag string, err error) {
	sources, err := editedSources(checkout)
	if err != nil {
		return "", err
	}
	replace := map[string]string{}
	for file, text := range sources {
		edited := filepath.Join(dir, strings.ReplaceAll(file, "/", "_"))
		replace[filepath.Join(checkout, file)] = edited
		if err := os.WriteFile(edited, []byte(text), 0o644); err != nil {
			return "", err
		}
	}
	for _, pkg := range []string{tablePackage, profilingPackage} {
		files, err := os.ReadDir(filepath.Join(root, pkg))
		if err != nil {
			return "", err
		}
		for _, file := range files {
			replace[filepath.Join(checkout, pkg, file.Name())] = filepath.Join(root, pkg, file.Name())
		}
	}
	index := filepath.Join(dir, "overlay.json")
	content, err := json.Marshal(map[string]any{"Replace": replace})
	return "-overlay=" + index, errors.Join(err, os.WriteFile(index, content, 0o644))
}

// editedSources returns the text of the changed and the new files, by path in the checkout.
func editedSources(checkout string) (map[string]string, error) {
	sources := map[string]string{}
	for _, command := range []string{"director", "realserver", "manager"} {
		const source = "package main\nimport %q\nfunc init() { go profiling.Serve() }\n"
		sources["cmd/"+command+"/profiling.go"] = fmt.Sprintf(source, module+profilingPackage)
	}
	for file, pairs := range replacements {
		content, err := os.ReadFile(filepath.Join(checkout, file))
		if err != nil {
			return nil, fmt.Errorf("adapting the checkout to the native rig: %w", err)
		}
		text := string(content)
		for _, pair := range pairs {
			if strings.Count(text, pair[0]) != 1 {
				return nil, fmt.Errorf("%s does not contain %q exactly once; update hack/rig/overlay", filepath.Join(checkout, file), pair[0])
			}
			text = strings.Replace(text, pair[0], pair[1], 1)
		}
		if strings.Contains(text, "memipvs.") {
			text = strings.Replace(text, "import (", fmt.Sprintf("import (%q", module+tablePackage), 1)
		}
		sources[file] = text
	}
	return sources, nil
}
