package telemetry

// Capacity is a director's use of the resources that a growing cluster exhausts.
type Capacity struct {
	// Memory is in bytes. It is the peak since the process started, without the pages of files.
	Memory Usage `json:"memory"`
	// Neighbors has the entries of the kernel's neighbor tables, by "ipv4" and "ipv6". The node's pods share them.
	Neighbors map[string]Usage `json:"neighbors,omitempty"`
}

// Usage is an amount and its limit. The limit is 0 if there is none, or if it is unknown.
type Usage struct {
	Used  int64 `json:"used"`
	Limit int64 `json:"limit"`
}
