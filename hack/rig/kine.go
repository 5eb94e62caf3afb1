package rig

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// kine serves etcd's API from an SQLite database. Like K3s, the rig keeps its default settings: a
// write-ahead log, progress notifications every 5 s, and compaction by the API server.
type kine struct {
	program, dir, address string

	process *exec.Cmd
	exited  chan struct{}
}

// Start returns when kine listens, which it does only after it has opened the database.
func (k *kine) Start() error {
	if k.process != nil {
		return nil
	}
	log, err := os.Create(filepath.Join(k.dir, "kine.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	process := exec.Command(k.program, "--listen-address="+k.address, "--metrics-bind-address=0")
	// An empty environment keeps a developer's KINE_ENDPOINT from selecting another database.
	process.Dir, process.Env, process.Stderr = k.dir, []string{}, log
	if err := process.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	k.process, k.exited = process, exited
	go func() {
		defer close(exited)
		_ = process.Wait()
	}()
	if err := k.awaitListener(); err != nil {
		text, _ := os.ReadFile(log.Name())
		return errors.Join(fmt.Errorf("starting kine: %w\n%s", err, text), k.Stop())
	}
	return nil
}

func (k *kine) awaitListener() error {
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	for {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", k.address)
		if err == nil {
			return conn.Close()
		}
		select {
		case <-k.exited:
			return errors.New(k.process.ProcessState.String())
		case <-ctx.Done():
			return err
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// Stop kills kine. SQLite keeps every committed write.
func (k *kine) Stop() error {
	if k.process != nil {
		_ = k.process.Process.Kill()
		<-k.exited
		k.process = nil
	}
	return nil
}

func (k *kine) data() string { return filepath.Join(k.dir, "db") }

// save copies the database's directory, as a backup of K3s does. It suspends kine meanwhile, because
// a checkpoint during the copy would leave the database and its log inconsistent.
func (k *kine) save(snapshot string) error {
	if k.process == nil {
		return errors.New("kine is not running")
	}
	process := k.process.Process
	if err := process.Signal(unix.SIGSTOP); err != nil {
		return fmt.Errorf("suspending kine: %w", err)
	}
	err := unix.Waitid(unix.P_PID, process.Pid, new(unix.Siginfo), unix.WSTOPPED, nil)
	if err == nil {
		err = os.CopyFS(snapshot, os.DirFS(k.data()))
	}
	return errors.Join(err, process.Signal(unix.SIGCONT))
}
