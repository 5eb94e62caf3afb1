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

// info is the part of a verbose sandbox status that both runtimes provide. runtimeSpec is the OCI
// configuration of the sandbox's container (opencontainers/runtime-spec, config-linux.md).
type info struct {
	// RuntimeType is containerd's name for the runtime, such as io.containerd.runc.v2.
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

// ownStackRuntimes identify runtimes that run a pod's network stack in a virtual machine or in user
// space. containerd has them in the runtime type (io.containerd.kata-qemu.v2,
// io.containerd.runsc.v1). CRI-O reports only the handler's name, which the administrator chooses.
var ownStackRuntimes = []string{"kata", "runsc", "gvisor", "urunc", "firecracker"}

// hasOwnStack reports whether a runtime gives pods their own network stack. The type takes
// precedence over the handler.
func hasOwnStack(runtimeType, handler string) bool {
	name := strings.ToLower(cmp.Or(runtimeType, handler))
	return slices.ContainsFunc(ownStackRuntimes, func(part string) bool { return strings.Contains(name, part) })
}

func decodeInfo(text string) (info, error) {
	var i info
	if err := json.Unmarshal([]byte(text), &i); err != nil {
		return info{}, fmt.Errorf("parsing the sandbox info: %w", err)
	}
	return i, nil
}

// netns returns the path of the sandbox's network namespace, which must be in one of dirs. The
// path is empty for a host-network sandbox, which lists no network namespace.
func (i info) netns(dirs ...string) (path string, err error) {
	if i.RuntimeSpec == nil || i.RuntimeSpec.Linux == nil {
		return "", errors.New("the sandbox info has no runtimeSpec for Linux")
	}
	for _, ns := range i.RuntimeSpec.Linux.Namespaces {
		if ns.Type != "network" {
			continue
		}
		if path != "" {
			return "", errors.New("the sandbox info lists two network namespaces")
		}
		if path, err = parsePath(ns.Path, dirs...); err != nil {
			return "", err
		}
	}
	return path, nil
}

// parsePath accepts only a file directly in one of dirs, because the agent enters the namespace
// with full privileges.
func parsePath(path string, dirs ...string) (string, error) {
	file := inRun(path)
	for _, dir := range dirs {
		if name, ok := strings.CutPrefix(file, dir+"/"); ok && isFileName(name) {
			return file, nil
		}
	}
	if strings.HasPrefix(path, "/proc/") {
		return "", errors.New("the network namespace exists only in the host's /proc, which is not mounted")
	}
	// The remedy comes first, because the status truncates the message.
	return "", fmt.Errorf("set realServer.netnsDir (--netns-dir) to %q, which holds its network namespace", filepath.Dir(path))
}

// inRun resolves the symbolic link from /var/run to /run.
func inRun(path string) string {
	if rest, ok := strings.CutPrefix(path, "/var/run/"); ok {
		return "/run/" + rest
	}
	return path
}

// isFileName reports whether name is safe to use as a single path element.
func isFileName(name string) bool {
	const maxLength = 255
	return name != "" && len(name) <= maxLength && name != "." && name != ".." &&
		!strings.ContainsFunc(name, func(r rune) bool { return !fileRune(r) })
}

func fileRune(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '.' || r == '_' || r == '-'
}
