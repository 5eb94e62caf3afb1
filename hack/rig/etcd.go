package rig

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
)

// A snapshot is a copy of etcd's write-ahead log, from which etcd rebuilds its database. The log only grows, so
// etcd can keep running during the copy. Like etcdutl snapshot restore, a restore lowers the revision.

// neverTruncate is a snapshot-count that keeps the log complete.
const neverTruncate = "100000000"

// lostRevisions are written after a snapshot, so that it is as far behind as one from some time ago.
const lostRevisions = 500

func (s *apiServer) etcdMember() string   { return filepath.Join(s.dir, "etcd", "member") }
func (s *apiServer) etcdSnapshot() string { return filepath.Join(s.dir, "etcd-snapshot") }

func (s *apiServer) saveEtcd() error {
	if err := os.RemoveAll(s.etcdSnapshot()); err != nil {
		return err
	}
	err := os.CopyFS(filepath.Join(s.etcdSnapshot(), "wal"), os.DirFS(filepath.Join(s.etcdMember(), "wal")))
	for i := 0; i < lostRevisions && err == nil; i++ {
		err = s.advanceEtcd()
	}
	return err
}

// advanceEtcd writes a key that Kubernetes does not use.
func (s *apiServer) advanceEtcd() error {
	response, err := http.Post("http://127.0.0.1:"+s.etcdPort+"/v3/kv/put", "application/json", strings.NewReader(`{"key": "cmln"}`))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("writing to etcd: %s", response.Status)
	}
	return nil
}

func (s *apiServer) restoreEtcd() error {
	if !s.stopped {
		return errors.New("stop the API server before restoring etcd")
	}
	etcd := s.environment.ControlPlane.Etcd
	if err := errors.Join(etcd.Stop(), os.RemoveAll(s.etcdMember()), os.Rename(s.etcdSnapshot(), s.etcdMember())); err != nil {
		return err
	}
	return etcd.Start()
}
