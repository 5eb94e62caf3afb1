// Package version identifies the build of a program. Start with Get.
package version

import (
	"fmt"
	"runtime"
	"runtime/debug"
)

// Source is the version of this source tree. The chart and the changelog have the same one.
const Source = "0.9.0"

// release is set by the linker in a release build.
var release string

// Get returns the release, such as "v0.4.0". Other builds return Source with the commit that the go
// command recorded, such as "v0.4.0+1a2b3c4", or else with "+dev".
func Get() string {
	if release != "" {
		return release
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			if setting.Key == "vcs.revision" {
				return fmt.Sprintf("v%s+%.7s", Source, setting.Value)
			}
		}
	}
	return "v" + Source + "+dev"
}

// Line returns the output of a program's --version flag, without a newline.
func Line(program string) string {
	return fmt.Sprintf("%s %s (%s, %s/%s)", program, Get(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
