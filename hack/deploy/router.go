package deploy

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

const birdConfig = `router id 192.168.11.1;
protocol device {}
protocol kernel { ipv4 { export all; }; merge paths on; }
template bgp node { local as 64512; passive; hold time 3; error wait time 1, 5; ipv4 { import all; export none; }; }
`

// hashByPorts makes the router hash addresses and ports. Policy 1 would use the random hash of the client's socket.
const hashByPorts = "cd /proc/sys/net/ipv4; echo 0x37 >fib_multipath_hash_fields; echo 3 >fib_multipath_hash_policy"

// BIRD is a BGP daemon in AS 64512 on the lab's router. It accepts a session from each node in AS 64513.
type BIRD struct {
	Lab *cluster.Lab
	// Dir receives the configuration and the control socket.
	Dir string
	// Password is optional.
	Password string
	Output   io.Writer
}

// Start runs the daemon until the returned function is called.
func (b BIRD) Start(ctx context.Context) (stop func(), err error) {
	cached, err := cache.Default()
	if err != nil {
		return nil, err
	}
	bird, err := machine.UnpackProgram(ctx, cached, "bird2", "/usr/sbin/bird", b.Output, "birdc")
	if err != nil {
		return nil, err
	}
	if _, err := b.Lab.Output(ctx, cluster.Router, "sh", "-ec", hashByPorts); err != nil {
		return nil, err
	}
	file := filepath.Join(b.Dir, "bird.conf")
	if err := os.WriteFile(file, []byte(b.config()), 0o644); err != nil {
		return nil, fmt.Errorf("writing BIRD's configuration: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		command := append(bird.Command(bird.Dir), "-f", "-c", file, "-s", filepath.Join(b.Dir, "bird.ctl"))
		code, err := b.Lab.Exec(ctx, cluster.Router, command, wire.Streams{Stdout: b.Output, Stderr: b.Output})
		if ctx.Err() == nil {
			fmt.Fprintln(b.Output, "BIRD has exited:", code, err)
		}
	}()
	return func() {
		cancel()
		<-exited
	}, nil
}

func (b BIRD) config() string {
	options := ""
	if b.Password != "" {
		options = fmt.Sprintf("password %q;", b.Password)
	}
	config := birdConfig
	for _, node := range b.Lab.Config().Nodes() {
		config += fmt.Sprintf("protocol bgp from node { neighbor %s as 64513; %s }\n", node.LAN.Addr(), options)
	}
	return config
}
