package main

import (
	"fmt"
	"regexp"

	source "github.com/lvs-operator/lvs-operator/internal/platform/version"
)

// validVersion allows those prereleases of the source's version that image tags, Helm, dpkg and rpm all accept.
var validVersion = regexp.MustCompile(`^v` + regexp.QuoteMeta(source.Source) + `(-[a-z][a-z0-9]*(\.(0|[1-9]\d*))?)?$`)

func checkVersion(version string) error {
	if validVersion.MatchString(version) {
		return nil
	}
	return fmt.Errorf("the version %q is not that of the source; use VERSION=v%s, or a prerelease such as v%[2]s-rc.1", version, source.Source)
}
