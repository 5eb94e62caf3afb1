//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	databaseVIP = "192.168.11.200"
	// nobody is the UID that runs the databases. PostgreSQL refuses to run as root.
	nobody = 65534
)

// patroniConfig is the configuration of one member: %[1]s is its name, %[2]s its address, %[3]s its
// directory and %[4]s the directory of PostgreSQL's binaries.
const patroniConfig = `scope: test
name: %[1]s
restapi: {listen: "%[2]s:8008", connect_address: "%[2]s:8008"}
etcd3: {host: "` + rs1 + `:2379"}
bootstrap:
  dcs: {ttl: 30, loop_wait: 1, retry_timeout: 10}
  initdb: [{encoding: UTF8}, {locale: C}, no-sync]
postgresql:
  listen: "0.0.0.0:5432"
  connect_address: "%[2]s:5432"
  data_dir: %[3]s/data
  bin_dir: %[4]s
  pgpass: %[3]s/pgpass
  pg_hba: ["host all all all trust", "host replication all all trust"]
  basebackup: [{checkpoint: fast}]
  authentication:
    replication: {username: replicator, password: secret}
    superuser: {username: postgres, password: secret}
  parameters: {unix_socket_directories: "%[3]s", fsync: "off", shared_buffers: 16MB}
`

// databases is a Patroni cluster with one member on each external real server.
type databases struct {
	lab         *cluster.Lab
	dir, psql   string
	environment []string
}

// unpack copies a Debian package out of the cache, which the user nobody cannot read.
func (d *databases) unpack(t *testing.T, tools *toolchain.Toolchain, name string) {
	t.Helper()
	tree, err := machine.UnpackTree(t.Context(), tools.Cache, name, os.Stdout)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := machine.Run(t.Context(), "", "cp", "-a", tree+"/.", d.dir); err != nil {
		t.Fatal(err)
	}
}

// file returns the location of a package's file. Packages installed on this host are not unpacked.
func (d *databases) file(path string) string {
	if _, err := os.Stat(d.dir + path); err == nil {
		return d.dir + path
	}
	return path
}

func startDatabases(t *testing.T, lab *cluster.Lab) *databases {
	tools, err := toolchain.New(os.Stdout)
	if err != nil {
		t.Fatal(err)
	}
	etcd, err := tools.Asset(t.Context(), "etcd")
	if err != nil {
		t.Fatal(err)
	}
	// The path of t.TempDir is too long for a Unix socket.
	dir, err := os.MkdirTemp("", "lvs-patroni-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	d := &databases{lab: lab, dir: dir, environment: []string{
		"PATH=/usr/bin:/bin", "HOME=" + dir, "LC_ALL=C", "PGCONNECT_TIMEOUT=2",
		"PYTHONPATH=" + dir + "/usr/lib/python3/dist-packages", "LD_LIBRARY_PATH=" + dir + "/usr/lib/x86_64-linux-gnu",
	}}
	d.unpack(t, tools, "patroni")
	d.unpack(t, tools, "postgresql-15")
	const programs = "/usr/lib/postgresql/15/bin/"
	d.psql = d.file(programs + "psql")
	d.run(t, cluster.RS1, 0, etcd, "--data-dir", dir+"/etcd", "--unsafe-no-fsync",
		"--listen-client-urls", "http://"+rs1+":2379", "--advertise-client-urls", "http://"+rs1+":2379")
	for host, address := range map[string]string{cluster.RS1: rs1, cluster.RS2: rs2} {
		home := filepath.Join(dir, host)
		config := fmt.Appendf(nil, patroniConfig, host, address, home, filepath.Dir(d.file(programs+"postgres")))
		if err := errors.Join(os.Chmod(dir, 0o755), os.WriteFile(home+".yml", config, 0o644), os.Mkdir(home, 0o700), os.Chown(home, nobody, nobody)); err != nil {
			t.Fatal(err)
		}
		d.run(t, host, nobody, d.file("/usr/bin/python3"), d.file("/usr/bin/patroni"), home+".yml")
	}
	return d
}

// run runs a program on a host as a user until the test ends.
func (d *databases) run(t *testing.T, host string, user uint32, command ...string) {
	t.Helper()
	log, err := os.CreateTemp(d.dir, "log")
	if err != nil {
		t.Fatal(err)
	}
	run := exec.Command(command[0], command[1:]...)
	run.Stdout, run.Stderr, run.Dir, run.Env = log, log, d.dir, d.environment
	run.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: user, Gid: user}}
	if err := d.lab.In(host, run.Start); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = run.Process.Signal(syscall.SIGTERM)
		_ = run.Wait() // The test stops the process, so its exit status is irrelevant.
		_ = log.Close()
		if text, err := os.ReadFile(log.Name()); err == nil && t.Failed() {
			t.Logf("output of %s on %s:\n%s", command[0], host, text[max(0, len(text)-3000):])
		}
	})
}

// query sends SQL from the client to the VIP and returns the result.
func (d *databases) query(ctx context.Context, sql string) (string, error) {
	ctx, stop := context.WithTimeout(ctx, 5*time.Second)
	defer stop()
	out, err := d.lab.Output(ctx, cluster.Client, slices.Concat([]string{"env"}, d.environment,
		[]string{d.psql, "-XAtq", "-v", "ON_ERROR_STOP=1", "-h", databaseVIP, "-U", "postgres", "-c", sql, "postgres"})...)
	return strings.TrimSpace(out), err
}

// awaitTrue waits until a query returns true.
func (d *databases) awaitTrue(t *testing.T, sql string) {
	t.Helper()
	await(t, 2*time.Minute, func() string {
		if out, err := d.query(t.Context(), sql); out != "t" {
			return fmt.Sprintf("%s: %q, %v", sql, out, err)
		}
		return ""
	})
}

// writes summarizes a client's sequential inserts.
type writes struct {
	tried    int
	accepted []string
	// gap is the longest time between two accepted inserts.
	gap time.Duration
}

// write inserts rows until the returned function is called. Each row records the host that stored
// it.
func (d *databases) write(t *testing.T) (stop func() writes) {
	ctx, cancel := context.WithCancel(t.Context())
	var seen writes
	var running sync.WaitGroup
	running.Go(func() {
		for last := time.Now(); waiting.For(ctx, 50*time.Millisecond) == nil; seen.tried++ {
			if _, err := d.query(t.Context(), fmt.Sprintf("insert into t values (%d, current_setting('data_directory'))", seen.tried)); err == nil {
				seen.accepted = append(seen.accepted, strconv.Itoa(seen.tried))
				seen.gap, last = max(seen.gap, time.Since(last)), time.Now()
			}
		}
	})
	t.Cleanup(running.Wait)
	return func() writes { cancel(); running.Wait(); return seen }
}

// followsPrimary switches Patroni's primary during writes. The documented health check must direct
// writes to the new primary, and no accepted write may be lost.
func followsPrimary(t *testing.T, s *suite) {
	d := startDatabases(t, s.lab)
	s.addLoopbackVIP(t, cluster.RS1, databaseVIP)
	s.addLoopbackVIP(t, cluster.RS2, databaseVIP)
	s.create(t, newVirtualServer("database", databaseVIP, func(spec *v1alpha1.VirtualServerSpec) {
		spec.Ports = []v1alpha1.Port{{Port: 5432}}
		check := &spec.HealthChecks[0]
		check.Type, check.Port, check.HTTP, check.FailureThreshold = v1alpha1.HealthCheckHTTP, 8008, &v1alpha1.HTTPCheck{Path: "/primary"}, 1
	}))
	d.awaitTrue(t, "create table if not exists t (n int, host text); select count(*) = 1 from pg_stat_replication where state = 'streaming'")
	stop := d.write(t)
	d.awaitTrue(t, "select count(*) >= 20 from t")
	dir, err := d.query(t.Context(), "select distinct host from t")
	if err != nil {
		t.Fatal(err)
	}
	patroni := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: s.lab.Dial(cluster.Client), DisableKeepAlives: true}}
	await(t, time.Minute, func() string { // Patroni sees its replica a moment after PostgreSQL does.
		body := fmt.Sprintf(`{"leader": %q}`, filepath.Base(filepath.Dir(dir)))
		answer, err := patroni.Post("http://"+rs1+":8008/switchover", "application/json", strings.NewReader(body))
		if err != nil {
			return err.Error()
		}
		_ = answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			return "Patroni returned " + answer.Status
		}
		return ""
	})
	d.awaitTrue(t, "select count(*) = 2 from (select host from t group by host having count(*) >= 20) as hosts")
	seen := stop()
	t.Logf("%d writes tried, %d accepted, longest gap %s", seen.tried, len(seen.accepted), seen.gap.Round(time.Millisecond))
	d.awaitTrue(t, fmt.Sprintf("select count(*) = %d from t where n in (%s)", len(seen.accepted), strings.Join(seen.accepted, ",")))
	d.awaitTrue(t, "select count(*) = 1 from pg_stat_replication where state = 'streaming'")
	for range 6 {
		if out, err := d.query(t.Context(), "select pg_is_in_recovery()"); out != "f" {
			t.Errorf("pg_is_in_recovery() = %q (%v), want f: the client reached the replica", out, err)
		}
	}
}
