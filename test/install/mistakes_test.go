//go:build install

package install

import (
	"fmt"
	"strings"
	"testing"
)

func TestImpossibleImagesAreRefused(t *testing.T) {
	const invalid = "Set image.repository to a host and a lowercase path"
	for image, want := range map[string]string{
		`{"repository": "REGISTRY/lvs-operator", "tag": "TAG"}`:  "placeholder REGISTRY",
		`{"repository": "example.com/lvs:v1"}`:                   invalid,
		`{"repository": "https://example.com/lvs", "tag": "v1"}`: invalid,
		`{"repository": "example.com/Team/lvs"}`:                 invalid,
		`{"repository": "https://${REGISTRY}/lvs"}`:              invalid,
		`{"repository": "<registry>/lvs"}`:                       invalid,
		`{"repository": "example.com/lvs", "tag": "v1+build"}`:   invalid,
	} {
		if _, err := template(t, "--set-json", "image="+image); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want an error with %q", image, err, want)
		}
	}
}

func TestUnusualImagesAreAccepted(t *testing.T) {
	sum := strings.Repeat("a", 64)
	for _, image := range []string{
		`{"repository": "Registry.Example.COM:5000/docker.io/a__b/c--d.e_f", "tag": "TAG"}`,
		`{"repository": "NAS/lvs", "tag": "_V1.0-rc.1"}`,
		`{"repository": "[fd00::A]:5000/lvs", "tag": "v1@sha256:` + sum + `"}`,
		`{"repository": "192.0.2.1/lvs:v1", "digest": "sha512:` + sum + sum + `"}`,
		`{"repository": "lvs@sha256", "tag": "` + sum + `"}`,
	} {
		if _, err := template(t, "--set-json", "image="+image); err != nil {
			t.Error(err)
		}
	}
}

func TestMistypedRangeSaysWhatToWrite(t *testing.T) {
	for _, value := range []string{`"192.0.2.1–192.0.2.9"`, `"192.0.2.0/28, 192.0.2.32/28"`, `["192.0.2.0/28", "web"]`} {
		_, err := template(t, "--set-json", "range="+value)
		if got := fmt.Sprint(err); !strings.Contains(got, "with a plain hyphen. For several ranges, write a list") || strings.Contains(got, "null") {
			t.Errorf("%s: got %v, want only the forms of a range", value, err)
		}
	}
}

// envsubst, Flux and argocd-vault-plugin replace these variables after Helm has rendered the chart.
func TestImageVariablesSurviveRendering(t *testing.T) {
	for _, repository := range []string{"${REGISTRY}/lvs", "example.com:${PORT:=5000}/lvs", "$REGISTRY/lvs", "<path:kv/data/site#registry>/lvs"} {
		image := fmt.Sprintf(`image={"repository": %q, "tag": "${TAG}"}`, repository)
		if _, err := template(t, "--set-json", image); err != nil {
			t.Error(err)
		}
	}
}
