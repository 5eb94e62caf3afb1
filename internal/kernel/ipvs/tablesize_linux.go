package ipvs

import (
	"fmt"
	"path/filepath"

	"github.com/lvs-operator/lvs-operator/internal/platform/atomicfile"
)

// The values of the module parameter conn_tab_bits that all kernels accept. Before Linux 6.5, others select the default.
const (
	MinTableBits = 8
	MaxTableBits = 20
)

// optionsFile sorts before every name that starts with a letter, a digit, "_" or "-". kmod reads the files of all its
// directories in byte order of their names, and then the kernel command line. The last value of a parameter wins.
const optionsFile = "+lvs-operator.conf"

// WriteTableBits makes modprobe load ip_vs with 2^bits buckets, unless the host's own configuration has another
// value. dir is a modprobe.d directory. It has no effect on a module that is loaded or built in.
func WriteTableBits(dir string, bits int) error {
	text := fmt.Sprintf("# Written by lvs-operator. Any other file overrides it.\noptions ip_vs conn_tab_bits=%d\n", bits)
	// A truncated option could keep the module from loading. modprobe ignores the temporary file, which does not end in .conf.
	return atomicfile.Write(filepath.Join(dir, optionsFile), []byte(text), 0o644)
}
