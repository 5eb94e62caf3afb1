package rig

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
)

// replica is a further kube-apiserver on the same store, without anonymous access. It runs only on request.
type replica struct {
	port    string
	process *exec.Cmd
}

func (r *replica) start(s *apiServer) error {
	if r.process != nil {
		return nil
	}
	first := s.environment.ControlPlane.APIServer
	process := exec.Command(first.Path,
		"--bind-address=127.0.0.1", "--secure-port="+r.port, "--etcd-servers="+first.EtcdURL.String(), "--cert-dir="+first.CertDir,
		"--anonymous-auth=false", "--token-auth-file="+filepath.Join(s.dir, "tokens.csv"), "--authorization-mode=RBAC",
		"--service-account-issuer=https://localhost", "--service-account-key-file="+filepath.Join(first.CertDir, "sa-signer.crt"),
		"--service-account-signing-key-file="+filepath.Join(first.CertDir, "sa-signer.key"),
		"--service-cluster-ip-range="+serviceRanges, "--disable-admission-plugins="+disabledPlugins, "--endpoint-reconciler-type=none")
	if err := process.Start(); err != nil {
		return err
	}
	r.process = process
	return nil
}

func (r *replica) kill() {
	if r.process != nil {
		_ = r.process.Process.Kill()
		_ = r.process.Wait()
		r.process = nil
	}
}

// controlReplicas handles the paths /replica/N/start, /replica/N/kill, and those below /etcd.
func (s *apiServer) controlReplicas(ctx context.Context, path string) error {
	for i := range s.replicas {
		switch strings.TrimPrefix(path, fmt.Sprint("/replica/", i)) {
		case "/start":
			return s.replicas[i].start(s)
		case "/kill":
			s.replicas[i].kill()
		}
	}
	switch path {
	case "/etcd/stop":
		return s.store.Stop()
	case "/etcd/start":
		return s.store.Start()
	case "/etcd/save":
		return s.saveStore(ctx)
	case "/etcd/restore":
		return s.restoreStore()
	default:
		return nil
	}
}
