package deploy

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/lvs-operator/lvs-operator/hack/image/assemble"
	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// NginxAnswer is what the image of nginx answers with.
const NginxAnswer = "Debian's nginx"

// nginxConfig needs nothing but a folder for temporary files.
const nginxConfig = `daemon off;
user root;
error_log /dev/stderr;
pid /tmp/nginx.pid;
events {}
http {
  access_log off;
  client_body_temp_path /tmp/body;
  proxy_temp_path /tmp/proxy;
  fastcgi_temp_path /tmp/fastcgi;
  uwsgi_temp_path /tmp/uwsgi;
  scgi_temp_path /tmp/scgi;
  server {
    listen 80;
    listen [::]:80;
    location / { return 200 "` + NginxAnswer + `"; }
  }
}
`

// Nginx loads an image of Debian's nginx into the nodes, for charts that want one, and returns the
// image's repository and tag.
func (d *Deployment) Nginx(ctx context.Context, folder string) (of, tag string, err error) {
	kept, err := cache.Default()
	if err != nil {
		return "", "", err
	}
	bundle, err := machine.UnpackProgram(ctx, kept, "nginx", "/usr/sbin/nginx", d.Progress)
	if err != nil {
		return "", "", err
	}
	files := map[string][]byte{
		"/etc/nginx.conf": []byte(nginxConfig), "/tmp/.keep": nil,
		"/etc/passwd": []byte("root:x:0:0::/:/\n"), "/etc/group": []byte("root:x:0:\n"),
	}
	parts, err := os.ReadDir(bundle.Dir)
	if err != nil {
		return "", "", fmt.Errorf("reading nginx's files: %w", err)
	}
	for _, part := range parts {
		if files["/nginx/"+part.Name()], err = os.ReadFile(filepath.Join(bundle.Dir, part.Name())); err != nil {
			return "", "", fmt.Errorf("reading nginx's files: %w", err)
		}
	}
	return d.loadImage(ctx, folder, "nginx", files, append(bundle.Command("/nginx"), "-c", "/etc/nginx.conf"))
}

// Busybox does the same for Debian's busybox, which guests boot with. Its shell knows all other commands.
func (d *Deployment) Busybox(ctx context.Context, folder string) (of, tag string, err error) {
	program, err := os.ReadFile("/bin/busybox")
	if err != nil {
		return "", "", fmt.Errorf("reading busybox: %w", err)
	}
	return d.loadImage(ctx, folder, "busybox", map[string][]byte{"/bin/sh": program, "/bin/httpd": program}, []string{"/bin/sh"})
}

// loadImage makes an image of files in a folder, and loads it into the nodes.
func (d *Deployment) loadImage(ctx context.Context, folder, name string, files map[string][]byte, command []string) (of, tag string, err error) {
	image, err := assemble.Image(files, runtime.GOARCH)
	if err != nil {
		return "", "", err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return "", "", fmt.Errorf("reading the image's configuration: %w", err)
	}
	started := *config.Config.DeepCopy()
	started.Entrypoint, started.Env = command, []string{"PATH=/bin"}
	if image, err = mutate.Config(image, started); err != nil {
		return "", "", fmt.Errorf("setting what the image starts: %w", err)
	}
	repository := "lvs-operator.local/" + name
	archive := filepath.Join(folder, name+".tar")
	if tag, err = writeImage(archive, repository, image); err != nil {
		return "", "", err
	}
	return repository, tag, d.Lab.Load(ctx, archive)
}
