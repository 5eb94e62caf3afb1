package plan

import (
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
)

// Former names of declarations that have moved.
type (
	HandOn     = nodeplan.Plan
	Seen       = AgentView
	Acceptance = admission.Acceptance
	Range      = iprange.Range
	Ranges     = iprange.Ranges
)

// Former names of functions that have moved.
var (
	NewHandOn    = nodeplan.New
	HandsOn      = ForNode
	AcceptanceOf = admission.AcceptanceOf
	ParseRange   = iprange.Parse
	ParseRanges  = iprange.ParseAll
)
