package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/demo/tally"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	// steadyPeriod is how long the first step observes the client.
	steadyPeriod = 9 * time.Second
	// settlePeriod is how long the client is observed after each event.
	settlePeriod = 2 * time.Second
)

// step is the client's view of one event, in the format of out/demo.json.
type step struct {
	Step       string         `json:"step"`
	Requests   int            `json:"requests"`
	Failed     int            `json:"failed"`
	Late       int            `json:"late"`
	Overloaded int            `json:"overloaded"`
	PerServer  map[string]int `json:"perServer"`
	OutageMs   int64          `json:"outageMs"`
	title      string
}

// add counts the requests of one more period.
func (s *step) add(sum load.Summary) {
	s.Requests += sum.Requests
	s.Failed += sum.Failed
	s.Late += sum.Late
	s.Overloaded += sum.Overloaded
	s.OutageMs = max(s.OutageMs, sum.Outage.Milliseconds())
	if s.PerServer == nil {
		s.PerServer = map[string]int{}
	}
	for server, count := range sum.PerServer {
		s.PerServer[server] += count
	}
}

// demo plays the events and prints their results.
type demo struct {
	rig    *rig.Rig
	client *loadClient
	out    io.Writer
	// dir holds the manifest, the kubeconfig and kubectl.
	dir           string
	manifest      string
	virtualServer types.NamespacedName
	steps         []step
	// between adds up the requests that belong to no event, such as those while a director starts again.
	between step
}

// newDemo reads the VirtualServer from a Markdown page.
func newDemo(page, dir string, out io.Writer) (*demo, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return nil, fmt.Errorf("reading the manifest: %w", err)
	}
	manifest, vs, err := manifestOf(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", page, err)
	}
	return &demo{out: out, dir: dir, manifest: manifest, virtualServer: client.ObjectKeyFromObject(vs)}, nil
}

// play runs all events, prints a table and stores the numbers.
func (d *demo) play(ctx context.Context) error {
	for _, event := range []func(context.Context) error{
		d.apply, d.forward, d.failServer, d.returnServer, d.stopDirector, d.cutPower,
	} {
		if err := event(ctx); err != nil {
			return fmt.Errorf("%w\n%s", err, d.logs(ctx))
		}
	}
	d.between.Step, d.between.title = "between", "Between these events"
	d.steps = append(d.steps, d.between)
	d.title("What the client saw")
	d.summary()
	file := filepath.Clean(d.dir) + ".json"
	d.printf("\nThe numbers are in %s.", file)
	return d.write(file)
}

func (d *demo) title(text string) { fmt.Fprintf(d.out, "\n== %s\n\n", text) }

func (d *demo) printf(format string, args ...any) { fmt.Fprintf(d.out, format+"\n", args...) }

// apply creates the VirtualServer as a user does.
func (d *demo) apply(ctx context.Context) error {
	d.title("A virtual address for two web servers")
	file := filepath.Join(d.dir, "web.yaml")
	if err := os.WriteFile(file, []byte(d.manifest), 0o644); err != nil {
		return fmt.Errorf("writing the manifest: %w", err)
	}
	d.printf("$ cat %s\n%s", file, d.manifest)
	began := time.Now()
	if err := d.kubectl(ctx, "apply", "-f", file); err != nil {
		return err
	}
	if err := d.awaitServers(ctx, 2); err != nil {
		return err
	}
	if err := d.awaitReady(ctx); err != nil {
		return err
	}
	d.printf("Both web servers have passed their check and get connections %.1f s later.\n", time.Since(began).Seconds())
	if _, _, err := d.awaitPair(ctx); err != nil {
		return err
	}
	return d.show(ctx)
}

func (d *demo) forward(ctx context.Context) error {
	d.title("The director forwards by weight, 1 to 2")
	trial, err := tryRate(ctx, d.rig.Guest)
	if err != nil {
		return err
	}
	d.between.add(trial.Summary)
	rate := min(max(trial.Rate, minRate), maxRate)
	d.printf("A client opens %d connections a second to %s, until the demo ends.\n%s", rate, vip, tally.Rule)
	if rate < maxRate {
		d.printf("This machine is too slow or too busy for the usual %d connections a second, so expect longer outages too.", maxRate)
	}
	d.client = startClient(ctx, d.rig.Guest, rate)
	return d.event(ctx, "forwarding", "Forwarding by weight", func() error { return waiting.For(ctx, steadyPeriod) })
}

// failServer stops a web server, so that its host refuses connections.
func (d *demo) failServer(ctx context.Context) error {
	d.title("A web server fails")
	err := d.event(ctx, "serverFailure", "A web server fails", func() error {
		began := time.Now()
		if err := d.guest(ctx, "stop", network.RS2); err != nil {
			return err
		}
		d.printf("The web server on %s has stopped. New connections to it fail until its health check removes it.", network.RS2)
		if err := d.awaitServers(ctx, 1); err != nil {
			return err
		}
		d.printf("The health check removed it after %.1f s.", time.Since(began).Seconds())
		return nil
	})
	return errors.Join(err, d.show(ctx))
}

func (d *demo) returnServer(ctx context.Context) error {
	d.title("The web server comes back")
	return d.event(ctx, "serverReturn", "The web server comes back", func() error {
		began := time.Now()
		if err := d.guest(ctx, "start", network.RS2); err != nil {
			return err
		}
		if err := d.awaitServers(ctx, 2); err != nil {
			return err
		}
		d.printf("The web server on %s gets connections again %.1f s after its start.", network.RS2, time.Since(began).Seconds())
		return nil
	})
}

// stopDirector sends SIGTERM to the active director, as an upgrade does.
func (d *demo) stopDirector(ctx context.Context) error {
	active, standby, err := d.awaitPair(ctx)
	if err != nil {
		return err
	}
	d.title("The active director is stopped")
	err = d.event(ctx, "directorStop", "The active director is stopped", func() error {
		if err := d.guest(ctx, "stop", active); err != nil {
			return err
		}
		d.printf("%s receives SIGTERM, as in an upgrade. It hands the address over to %s.", active, standby)
		return d.awaitHolder(ctx, standby)
	})
	return errors.Join(err, d.show(ctx), d.guest(ctx, "start", active))
}

func (d *demo) cutPower(ctx context.Context) error {
	active, standby, err := d.awaitPair(ctx)
	if err != nil {
		return err
	}
	d.title("The active director loses power")
	err = d.event(ctx, "directorFailure", "The active director loses power", func() error {
		if err := d.guest(ctx, "cut", active); err != nil {
			return err
		}
		d.printf("%s has lost power and is silent. %s detects that and takes over.", active, standby)
		return d.awaitHolder(ctx, standby)
	})
	return errors.Join(err, d.show(ctx), d.guest(ctx, "boot", active))
}

// event runs an action and prints what the client saw meanwhile.
func (d *demo) event(ctx context.Context, name, title string, action func() error) error {
	before, err := d.client.summary()
	if err != nil {
		return err
	}
	d.between.add(before)
	if err := action(); err != nil {
		return err
	}
	if err := waiting.For(ctx, settlePeriod); err != nil {
		return err
	}
	sum, err := d.client.summary()
	if err != nil {
		return err
	}
	d.printf("The client saw %s.\n", describe(sum))
	during := step{Step: name, title: title}
	during.add(sum)
	d.steps = append(d.steps, during)
	return nil
}

func (d *demo) show(ctx context.Context) error {
	return d.kubectl(ctx, "get", "virtualservers,directors")
}

// kubectl prints a command and its output.
func (d *demo) kubectl(ctx context.Context, args ...string) error {
	d.printf("$ kubectl %s", strings.Join(args, " "))
	cmd := exec.CommandContext(ctx, filepath.Join(d.dir, "kubectl"), args...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+filepath.Join(d.dir, "kubeconfig"))
	cmd.Stdout, cmd.Stderr = d.out, d.out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("running kubectl %s: %w", args[0], err)
	}
	d.printf("")
	return nil
}

func (d *demo) summary() {
	table := tabwriter.NewWriter(d.out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "EVENT\tREQUESTS\tFAILED\tLONGEST OUTAGE")
	var all step
	for _, one := range d.steps {
		all.add(load.Summary{Late: one.Late, Overloaded: one.Overloaded})
		fmt.Fprintf(table, "%s\t%d\t%d\t%d ms", one.title, one.Requests, one.Failed, one.OutageMs)
		if one.Overloaded > 0 {
			fmt.Fprint(table, " (machine overloaded)")
		}
		fmt.Fprintln(table)
	}
	_ = table.Flush()
	fmt.Fprint(d.out, tally.Overload(all.Overloaded, all.Late))
}

func (d *demo) write(file string) error {
	text, err := json.MarshalIndent(d.steps, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding the numbers: %w", err)
	}
	if err := os.WriteFile(file, append(text, '\n'), 0o644); err != nil {
		return fmt.Errorf("writing the numbers: %w", err)
	}
	return nil
}
