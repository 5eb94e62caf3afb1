// Package node defines the paths and the boot configuration (Boot) that the host shares with the
// agent in a guest.
package node

import "strconv"

// Paths in the initramfs.
const (
	// BootFile holds the Boot as JSON.
	BootFile = "/node.json"
	// Overlay is a directory tree that is copied over the node's root.
	Overlay = "/overlay"
)

// Paths on a running node.
const (
	// ImagesDir is the mount point of the second disk, which holds image archives.
	ImagesDir = "/lab/images"
	// LogDir has a file for each service.
	LogDir = "/var/log"
)

// Ports is the number of commands that the host can run concurrently on a node.
const Ports = 6

// PortName returns the name of a virtio-serial port that accepts commands.
func PortName(index int) string { return "exec" + strconv.Itoa(index) }

// Boot is a node's boot configuration.
type Boot struct {
	Hostname string `json:"hostname"`
	// Env is added to the environment of all commands and services.
	Env map[string]string `json:"env,omitempty"`
	// Setup lists commands that run in order before the services. A failure is logged to the
	// console and does not stop the boot, so that the node can be inspected.
	Setup [][]string `json:"setup"`
	// Services start in this order.
	Services []Service `json:"services"`
}

// Service is a program that the agent keeps running.
type Service struct {
	Name string   `json:"name"`
	Args []string `json:"args"`
	// Nice is the nice value of the service and its children.
	Nice int `json:"nice,omitempty"`
	// Ready is a Unix socket that must accept connections before the next service starts.
	Ready string `json:"ready,omitempty"`
	// Then lists commands that run once, when the service first becomes ready.
	Then [][]string `json:"then,omitempty"`
}

// HoldFile returns the path of a file that keeps a service from being restarted while it exists.
func HoldFile(service string) string { return "/run/hold-" + service }
