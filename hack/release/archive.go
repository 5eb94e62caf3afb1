package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"
)

// modTime is the time of every packed file. Some tools treat the Unix epoch as a missing time.
var modTime = time.Date(2000, time.January, 1, 0, 0, 0, 0, time.UTC)

// files maps paths to their content.
type files map[string][]byte

// readTree returns the files below dir, with a prefix before their paths.
func readTree(dir, prefix string) (files, error) {
	tree := files{}
	return tree, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			tree[path.Join(prefix, name)], err = os.ReadFile(filepath.Join(dir, name))
		}
		return err
	})
}

// tar returns an archive that depends only on the paths, the contents and the list of executables.
func (f files) tar(executables ...string) ([]byte, error) {
	var packed bytes.Buffer
	archive := tar.NewWriter(&packed)
	for _, name := range slices.Sorted(maps.Keys(f)) {
		header := &tar.Header{Typeflag: tar.TypeReg, Name: name, Size: int64(len(f[name])), Mode: 0o644, ModTime: modTime}
		if slices.Contains(executables, name) {
			header.Mode = 0o755
		}
		if err := archive.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := archive.Write(f[name]); err != nil {
			return nil, err
		}
	}
	err := archive.Close()
	return packed.Bytes(), err
}

func (f files) tarGzip(executables ...string) ([]byte, error) {
	plain, err := f.tar(executables...)
	if err != nil {
		return nil, err
	}
	var packed bytes.Buffer
	compressor := gzip.NewWriter(&packed)
	_, err = compressor.Write(plain)
	err = errors.Join(err, compressor.Close())
	return packed.Bytes(), err
}
