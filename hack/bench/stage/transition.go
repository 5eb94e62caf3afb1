// Package stage has moved to package harness.
package stage

import "github.com/lvs-operator/lvs-operator/hack/bench/harness"

// Section is an alias of harness.Section.
type Section = harness.Section
