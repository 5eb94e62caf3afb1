// Package version identifies the build of a program. Start with Get.
package version

import (
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
)

// Source is the version of this source tree. The chart and the changelog have the same one.
const Source = "0.10.0"

// release is set by the linker in a release build.
var release string

// pseudoVersion captures the commit of a module version that the go command has derived from one.
var pseudoVersion = regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`)

// Get returns the release, such as "v1.2.0", also after go install of that version. Other builds return
// Source with the commit that the go command recorded, such as "v1.2.0+1a2b3c4", or else with "+dev".
func Get() string {
	if release != "" {
		return release
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return fromBuild(info)
}

func fromBuild(info *debug.BuildInfo) string {
	// A build in a checkout has a module version too, but that names the previous tag, or ends in "+dirty".
	for _, setting := range info.Settings {
		if setting.Key == "vcs.revision" {
			return fmt.Sprintf("v%s+%.7s", Source, setting.Value)
		}
	}
	module := info.Main.Version
	if commit := pseudoVersion.FindStringSubmatch(module); commit != nil {
		return fmt.Sprintf("v%s+%.7s", Source, commit[1])
	}
	if module == "" || module == "(devel)" {
		return "v" + Source + "+dev"
	}
	return module
}

// Line returns the output of a program's --version flag, without a newline.
func Line(program string) string {
	return fmt.Sprintf("%s %s (%s, %s/%s)", program, Get(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
