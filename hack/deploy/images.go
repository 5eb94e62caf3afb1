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

// NginxAnswer is the response body of the nginx image.
const NginxAnswer = "Debian's nginx"

// nginxConfig needs only a writable /tmp.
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

// Nginx loads an image of Debian's nginx into the nodes, and returns its repository and tag.
func (d *Deployment) Nginx(ctx context.Context, dir string) (of, tag string, err error) {
	cacheDir, err := cache.Default()
	if err != nil {
		return "", "", err
	}
	bundle, err := machine.UnpackProgram(ctx, cacheDir, "nginx", "/usr/sbin/nginx", d.Progress)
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
	return d.loadImage(ctx, dir, "nginx", files, append(bundle.Command("/nginx"), "-c", "/etc/nginx.conf"))
}

// Busybox is like Nginx for Debian's BusyBox. Its shell has all other commands built in.
func (d *Deployment) Busybox(ctx context.Context, dir string) (of, tag string, err error) {
	program, err := os.ReadFile("/bin/busybox")
	if err != nil {
		return "", "", fmt.Errorf("reading busybox: %w", err)
	}
	return d.loadImage(ctx, dir, "busybox", map[string][]byte{"/bin/sh": program, "/bin/httpd": program}, []string{"/bin/sh"})
}

// loadImage builds an image from files, writes it to dir and loads it into the nodes.
func (d *Deployment) loadImage(ctx context.Context, dir, name string, files map[string][]byte, command []string) (of, tag string, err error) {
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
		return "", "", fmt.Errorf("setting the image's entrypoint: %w", err)
	}
	repository := "lvs-operator.local/" + name
	archive := filepath.Join(dir, name+".tar")
	if tag, err = writeImage(archive, repository, image); err != nil {
		return "", "", err
	}
	return repository, tag, d.Lab.Load(ctx, archive)
}
