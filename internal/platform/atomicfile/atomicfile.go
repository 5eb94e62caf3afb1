// Package atomicfile replaces files so that a reader, or a process that starts after a crash, finds
// either the old or the new contents. Each path must have one writer at a time. It does not support Windows.
package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"
)

// Write is Stream for contents that are in memory.
func Write(path string, data []byte, mode fs.FileMode) error {
	return Stream(path, mode, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}

// Stream replaces path with what fill writes, and syncs the file. The umask applies to mode, and the old
// file's mode is not kept. After an error, path is unchanged.
func Stream(path string, mode fs.FileMode, fill func(io.Writer) error) error {
	if err := removeLeftovers(path); err != nil {
		return err
	}
	file, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)), renameio.WithPermissions(mode))
	if err != nil {
		return err
	}
	if err = fill(file); err == nil {
		err = file.CloseAtomicallyReplace()
	}
	return errors.Join(err, file.Cleanup())
}

// removeLeftovers deletes the temporary files of writers that crashed, which would otherwise fill the state
// directory in a crash loop. renameio names them with a dot, the file's name and a random number.
func removeLeftovers(path string) error {
	dir := filepath.Dir(path)
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		number, found := strings.CutPrefix(entry.Name(), "."+filepath.Base(path))
		if found && number != "" && strings.Trim(number, "0123456789") == "" {
			err = errors.Join(err, os.Remove(filepath.Join(dir, entry.Name())))
		}
	}
	return err
}
