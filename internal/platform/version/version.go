// Package version identifies the build of a program. Start with Get.
package version

import (
	"fmt"
	"runtime"
	"runtime/debug"
)

// release is set by the linker in a release build.
var release string

// Get returns the release, such as "v0.1.0". Other builds return the module version that the go
// command recorded, or "dev" if there is none.
func Get() string {
	if release != "" {
		return release
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" && info.Main.Version != "(devel)" {
		return info.Main.Version
	}
	return "dev"
}

// Line returns the output of a program's --version flag, without a newline.
func Line(program string) string {
	return fmt.Sprintf("%s %s (%s, %s/%s)", program, Get(), runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
