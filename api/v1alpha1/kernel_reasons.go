package v1alpha1

// Reasons for which a director's kernel does not forward a VirtualServer.
const (
	// ReasonModuleMissing: the kernel lacks a module that is needed. The Director's
	// status.missingModules names it.
	ReasonModuleMissing = "ModuleMissing"
	// ReasonSourceRangesNotEnforced: the director cannot enforce sourceRanges, so it
	// forwards no client to the VirtualServer.
	ReasonSourceRangesNotEnforced = "SourceRangesNotEnforced"
)
