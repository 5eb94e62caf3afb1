package podnetns

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// info is what both runtimes say about a sandbox if they are asked verbosely,
// under the key infoKey: an object that has the OCI configuration of the sandbox's
// container (opencontainers/runtime-spec, config-linux.md) as runtimeSpec.
type info struct {
	// RuntimeType is containerd's name of the runtime: io.containerd.runc.v2.
	RuntimeType string `json:"runtimeType"`
	RuntimeSpec *struct {
		Linux *struct {
			Namespaces []struct {
				Type string `json:"type"`
				Path string `json:"path"`
			} `json:"namespaces"`
		} `json:"linux"`
	} `json:"runtimeSpec"`
}

const infoKey = "info"

// ownStack are words in the names of runtimes that give a pod a network stack of
// its own: in a virtual machine, or in user space. Containerd has them in the type
// of the runtime (io.containerd.kata-qemu.v2, io.containerd.runsc.v1). With CRI-O
// there is only the handler's name, which the administrator chose.
var ownStack = []string{"kata", "runsc", "gvisor", "urunc", "firecracker"}

// hasOwnStack says whether a runtime of this type or handler gives pods a network
// stack of their own. The type counts where it is known.
func hasOwnStack(runtimeType, handler string) bool {
	name := strings.ToLower(cmp.Or(runtimeType, handler))
	return slices.ContainsFunc(ownStack, func(word string) bool { return strings.Contains(name, word) })
}

// netns names a network namespace: either by its file in a folder for them or by a
// process of the host.
type netns struct {
	file, pid string
}

// String is the path on the host.
func (n netns) String() string {
	if n.file != "" {
		return n.file
	}
	return "/proc/" + n.pid + "/ns/net"
}

// decodeInfo reads the info of a sandbox.
func decodeInfo(text string) (info, error) {
	var i info
	if err := json.Unmarshal([]byte(text), &i); err != nil {
		return info{}, fmt.Errorf("reading the sandbox's info: %w", err)
	}
	return i, nil
}

// netns finds the network namespace of the sandbox, in one of the folders or by a
// process. It is false for a sandbox that has the host's, which is what it means if
// none is listed.
func (i info) netns(folders ...string) (n netns, own bool, err error) {
	if i.RuntimeSpec == nil || i.RuntimeSpec.Linux == nil {
		return n, false, errors.New("the sandbox's info has no runtimeSpec for Linux")
	}
	for _, ns := range i.RuntimeSpec.Linux.Namespaces {
		if ns.Type != "network" {
			continue
		}
		if own {
			return netns{}, false, errors.New("the sandbox's info lists two network namespaces")
		}
		if n, err = parsePath(ns.Path, folders...); err != nil {
			return netns{}, false, err
		}
		own = true
	}
	return n, own, nil
}

// parsePath takes a path only if it is one under which runtimes keep network
// namespaces: what is behind it is entered with all privileges.
func parsePath(path string, folders ...string) (netns, error) {
	file := inRun(path)
	for _, folder := range folders {
		if name, ok := strings.CutPrefix(file, folder+"/"); ok && isFileName(name) {
			return netns{file: file}, nil
		}
	}
	if rest, ok := strings.CutPrefix(path, "/proc/"); ok {
		if pid, ok := strings.CutSuffix(rest, "/ns/net"); ok && isPID(pid) {
			return netns{pid: pid}, nil
		}
	}
	// What to do comes first: a status has room for the beginning alone.
	return netns{}, fmt.Errorf("set realServer.netnsDir (--netns-dir) to %q, where its network namespace is", filepath.Dir(path))
}

// inRun returns a path with /run in place of /var/run, which is a link to it.
func inRun(path string) string {
	if rest, ok := strings.CutPrefix(path, "/var/run/"); ok {
		return "/run/" + rest
	}
	return path
}

// isFileName says whether a text is an ordinary name of one file.
func isFileName(name string) bool {
	const longest = 255
	return name != "" && len(name) <= longest && name != "." && name != ".." &&
		!strings.ContainsFunc(name, func(r rune) bool { return !fileRune(r) })
}

func fileRune(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '.' || r == '_' || r == '-'
}

func isPID(text string) bool {
	const longest = 10
	return text != "" && len(text) <= longest && text[0] != '0' && strings.Trim(text, "0123456789") == ""
}
