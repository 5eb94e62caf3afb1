package plugins

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
)

const (
	// clang is the name of both the program and its Debian package.
	clang = "clang-19"
	// ciliumLibrary is where the agent expects its BPF code.
	ciliumLibrary   = "/var/lib/cilium/bpf"
	compilerAddress = cluster.ControlAddress + ":7900"
)

// installClang gives a node a clang that sends its arguments and the generated headers to the compiler.
// It omits the feature headers in ciliumLibrary, in which the pinned version defines nothing.
const installClang = `cat > ` + rootfs.BinDir + `/clang <<'END'
#!/bin/sh
for argument; do
	shift
	case $argument in
	-I*) for file in "${argument#-I}"/*.h; do [ -e "$file" ] && set -- "$@" -F "${file##*/}=<$file"; done ;;
	*) set -- "$@" --form-string "argument=$argument" ;;
	esac
done
exec curl -sSf "$@" http://` + compilerAddress + `/
END
chmod +x ` + rootfs.BinDir + `/clang`

// compiler runs clang for Cilium's agents on this host, which is far faster than an emulated node.
type compiler struct {
	cache cache.Dir
	// sourceDir is the directory with Cilium's BPF code on this host.
	sourceDir string
}

// start serves the lab's nodes until ctx ends. Nothing outside the lab can connect.
func (c compiler) start(ctx context.Context, lab *cluster.Lab) error {
	var listener net.Listener
	err := lab.In(cluster.Control, func() (err error) {
		listener, err = new(net.ListenConfig).Listen(ctx, "tcp", compilerAddress)
		return err
	})
	if err != nil {
		return fmt.Errorf("starting the BPF compiler: %w", err)
	}
	server := &http.Server{Handler: c, ReadHeaderTimeout: time.Minute}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go func() { _ = server.Serve(listener) }()
	return onNodes(ctx, lab, installClang)
}

// ServeHTTP responds with clang's standard output.
func (c compiler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	output, err := c.respond(r)
	if err != nil {
		fmt.Fprintln(os.Stderr, "compiling for Cilium:", err)
		w.WriteHeader(http.StatusInternalServerError)
	}
	_, _ = io.WriteString(w, output)
}

func (c compiler) respond(r *http.Request) (string, error) {
	if err := r.ParseMultipartForm(1 << 20); err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp("", "lvs-lab-bpf-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	// Of several headers with one name, clang would include the first.
	for name, values := range r.PostForm {
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(name)), []byte(values[0]), 0o600); err != nil {
			return "", err
		}
	}
	args := []string{"-I.", "-I" + c.sourceDir, "-I" + filepath.Join(c.sourceDir, "include")}
	for _, arg := range r.PostForm["argument"] {
		args = append(args, strings.Replace(arg, ciliumLibrary, c.sourceDir, 1))
	}
	return c.compile(r.Context(), dir, args)
}

// compile caches its results by the preprocessed source, which nodes and runs often share.
func (c compiler) compile(ctx context.Context, dir string, args []string) (string, error) {
	source, err := machine.Run(ctx, dir, clang, append([]string{"-E", "-P", "-Qunused-arguments"}, args...)...)
	if err != nil {
		return "", err
	}
	entry, err := c.cache.Fill(ctx, "bpf/"+cache.Key(append([]string{source}, args...)...), func(draft string) error {
		object, err := machine.Run(ctx, dir, clang, args...)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(draft, "object"), []byte(object), 0o644)
	})
	if err != nil {
		return "", err
	}
	object, err := os.ReadFile(filepath.Join(entry, "object"))
	return string(object), err
}
