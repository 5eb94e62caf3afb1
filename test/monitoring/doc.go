// Package monitoring tests the chart's alerts with Debian's promtool. It needs the build tag
// programs; make test-programs runs it.
package monitoring
