package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
)

// lostRevisions are written after a snapshot, so that it is as far behind as one from some time ago.
const lostRevisions = 500

// store is the process behind the API servers: etcd, or kine in its place.
type store interface {
	Start() error
	Stop() error
	// data returns the directory that a snapshot replaces.
	data() string
	// save writes a snapshot of the running store to a new directory.
	save(snapshot string) error
}

// usesKine interprets the value of LVS_STORE.
func usesKine(choice string, native bool) (bool, error) {
	switch {
	case choice == "etcd" || choice == "":
		return false, nil
	case choice != "kine":
		return false, fmt.Errorf("STORE=%s: use etcd or kine", choice)
	case native:
		return false, errors.New("STORE=kine: the native rig writes pods through etcd's HTTP API, which kine lacks")
	default:
		return true, nil
	}
}

func (s *apiServer) snapshot() string { return filepath.Join(s.dir, "snapshot") }

func (s *apiServer) saveStore(ctx context.Context) error {
	if err := os.RemoveAll(s.snapshot()); err != nil {
		return err
	}
	if err := s.store.save(s.snapshot()); err != nil {
		return err
	}
	filler := &corev1.ConfigMap{GenerateName: "lost-revisions-", Namespace: metav1.NamespaceSystem}
	err := s.admin.Create(ctx, filler)
	for i := 0; i < lostRevisions && err == nil; i++ {
		filler.Data = map[string]string{"count": strconv.Itoa(i)}
		err = s.admin.Update(ctx, filler)
	}
	return err
}

// restoreStore lowers the revision, like etcdutl snapshot restore.
func (s *apiServer) restoreStore() error {
	if !s.stopped {
		return errors.New("stop the API server before restoring its store")
	}
	if err := errors.Join(s.store.Stop(), os.RemoveAll(s.store.data()), os.Rename(s.snapshot(), s.store.data())); err != nil {
		return err
	}
	return s.store.Start()
}

// neverTruncate is a snapshot-count that keeps etcd's write-ahead log complete.
const neverTruncate = "100000000"

type etcd struct{ *envtest.Etcd }

func (e etcd) data() string { return filepath.Join(e.DataDir, "member") }

// save copies the write-ahead log, from which etcd rebuilds its database. The log only grows, so
// etcd can keep running during the copy.
func (e etcd) save(snapshot string) error {
	return os.CopyFS(filepath.Join(snapshot, "wal"), os.DirFS(filepath.Join(e.data(), "wal")))
}
