// Package plan defines the messages between kerneltest and the runner in its guest. The runner
// reads a Plan and reports Events.
package plan

// Locations in the guest.
const (
	// File is where the runner finds the Plan in its initramfs.
	File = "/plan.json"
	// Port is the virtio-serial port to which the runner writes Events, one JSON object per line.
	Port = "tests"
)

// Plan lists the binaries to run, in order.
type Plan struct {
	Binaries []Binary `json:"binaries"`
}

// Binary is one package's tests.
type Binary struct {
	Package string   `json:"package"`
	Path    string   `json:"path"`
	Dir     string   `json:"dir"`
	Args    []string `json:"args"`
	Env     []string `json:"env"`
}

// Event is a chunk of a binary's output or, if Done is set, its exit.
type Event struct {
	Binary  int     `json:"binary"`
	Output  []byte  `json:"output,omitempty"`
	Done    bool    `json:"done,omitempty"`
	Exit    int     `json:"exit,omitempty"`
	Seconds float64 `json:"seconds,omitempty"`
}
