//go:build release

package artifacts

import (
	"flag"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

var dir = flag.String("release", "", "absolute path of out/release/VERSION")

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// sh runs a script in an empty directory, with the named tools on its PATH. $SOURCE is the
// checkout, $RELEASE the directory of the release, and $VERSION its version.
func sh(t *testing.T, script string, tools ...string) string {
	t.Helper()
	chain, path := must(toolchain.New(t.Output())), os.Getenv("PATH")
	for _, tool := range tools {
		path = filepath.Dir(must(chain.Program(t.Context(), tool))) + ":" + path
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "PATH="+path, "SOURCE="+chain.Root, "RELEASE="+*dir, "VERSION="+filepath.Base(*dir))
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s\n%v\n%s", script, err, out)
	}
	return strings.ReplaceAll(string(out), filepath.Base(*dir), "VERSION")
}

func wantAll(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			t.Errorf("the output lacks %q:\n%.3000s", text, got)
		}
	}
}

const copySource = `mkdir source; (cd "$SOURCE"; git ls-files -z --cached --others --exclude-standard | xargs -0 cp --parents -t "$OLDPWD/source"); cd source` + "\n"

func TestSecondBuildIsIdentical(t *testing.T) {
	sh(t, `(cd "$RELEASE"; sha256sum --check --quiet checksums.txt); umask 077; export TZ=Asia/Tokyo; `+copySource+
		`make release VERSION="$VERSION"; diff -r "$RELEASE" "out/release/$VERSION"`)
}

// TestPublish runs the release workflow's script, and repeats it after the release has become immutable.
func TestPublish(t *testing.T) {
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	prefix := server.Listener.Addr().String() + "/team"
	images := sh(t, `mkdir pulled; export FAKE_GH_STATE=$PWD FAKE_GH_IMMUTABLE=true GITHUB_OUTPUT=$PWD/outputs PATH=$SOURCE/hack/release/testdata:$PATH
		publish() { OUT=$PWD/out "$SOURCE/hack/publish.sh" "$1" "$VERSION" `+server.Listener.Addr().String()+` Team/lvs >/dev/null; }
		publish upload; publish finish
		publish upload; publish finish
		test "$(cat draft)" = false
		source outputs
		tar -xOf attached/*_image.oci.tar index.json | grep -qF "$digest"
		helm pull "oci://$chart" --plain-http --destination pulled &>/dev/null
		cmp attached/lvs-operator-*.tgz pulled/*; rm pulled/*
		chart="oci://`+prefix+`/charts/lvs-operator --version ${VERSION#v} --plain-http"
		helm pull $chart --destination pulled &>/dev/null
		cd attached; sha256sum --check --quiet checksums.txt; cmp lvs-operator-*.tgz ../pulled/*
		grep -q "/Team/lvs/releases/download/$VERSION/" lvs.yaml
		helm lint --quiet lvs-operator-*.tgz
		grep -q " values.yaml$" checksums.txt
		helm template $chart --values values.yaml --set range=192.0.2.0/28 >rendered.yaml 2>/dev/null
		grep -hE '^ +image: ' rendered.yaml install.yaml uninstall.yaml | tr -d '" ' | sort -u`, "helm")
	if want := "image:" + prefix + "/lvs-operator:VERSION\n"; images != want {
		t.Errorf("the chart and the manifests use %q, want %q", images, want)
	}
	var platforms []string
	for _, manifest := range must(must(remote.Index(must(name.NewTag(prefix + "/lvs-operator:" + filepath.Base(*dir))))).IndexManifest()).Manifests {
		platforms = append(platforms, manifest.Platform.String())
	}
	if diff := cmp.Diff([]string{"linux/amd64", "linux/arm64"}, platforms); diff != "" {
		t.Errorf("platforms (-want +got):\n%s", diff)
	}
}

func TestKrew(t *testing.T) {
	wantAll(t, sh(t, `export KREW_ROOT=$PWD KREW_NO_UPGRADE_CHECK=1 PATH=$PWD/bin:$PATH
		for platform in windows/amd64 darwin/arm64 darwin/amd64 linux/arm64 linux/amd64; do
			rm -rf bin store receipts
			KREW_OS=${platform%/*} KREW_ARCH=${platform#*/} krew install --manifest "$RELEASE/lvs.yaml" --archive "$RELEASE"/kubectl-lvs_*_${platform/\//_}.tar.gz
		done
		kubectl lvs --version
		ln -s kubectl-lvs bin/kubectl_complete-lvs; kubectl __complete lvs hand`, "krew", "kubectl"), "kubectl-lvs VERSION", "handover")
}

// TestGoInstall uses a commit without a tag, so that no release enters the module cache.
func TestGoInstall(t *testing.T) {
	wantAll(t, sh(t, copySource+`git init -q; git add -A; git -c user.name=test -c user.email=test@example.com commit -qm test
		module=$(go list -m) commit=$(git rev-parse HEAD)
		export GOPRIVATE=$module GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=url.file://$PWD.insteadOf GIT_CONFIG_VALUE_0=https://$module
		cd ..; GOBIN=$PWD go install "$module/cmd/kubectl-lvs@$commit"
		./kubectl-lvs --version | sed "s/${commit:0:7}/COMMIT/"`), "kubectl-lvs ", "+COMMIT (go")
}

func TestHostPackages(t *testing.T) {
	must(0, machine.Install(t.Context(), t.Output(), machine.Need{File: "rpm", Package: "rpm"}))
	for format, install := range map[string]string{
		"deb": `dpkg --root="$PWD" --force-script-chrootless --install`,
		"rpm": `rpm --root="$PWD" --nodeps --noscripts --install`,
	} {
		t.Run(format, func(t *testing.T) {
			wantAll(t, sh(t, install+` "$RELEASE"/lvs-realserver_*_amd64.`+format+`
				test "$(stat -c %s usr/bin/realserver)" -le 12000000
				usr/bin/realserver --version; cat usr/lib/systemd/system/realserver.service etc/default/realserver`),
				"realserver VERSION", "ExecStart=/usr/bin/realserver run", "VIPS=")
		})
	}
}

func TestSBOM(t *testing.T) {
	wantAll(t, sh(t, `tar xf "$RELEASE"/*_sbom.tar.gz; cat lvs-operator_linux_arm64.cdx.json`), "CycloneDX", "pkg:golang/github.com/moby/ipvs@", "lvs-operator@VERSION")
}
