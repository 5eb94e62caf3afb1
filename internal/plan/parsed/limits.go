package parsed

const (
	// maxEntries bounds the destinations and checks of one VirtualServer. The CRD bounds each list, but memory
	// grows with their product.
	maxEntries = 1 << 18
	// bytesPerEntry is the length of a check's settings that counts as one more entry. A checkpoint repeats the
	// settings for each destination.
	bytesPerEntry = 256
)

// MaxServers returns how many real servers the VirtualServer can have, given its addresses, ports
// and checks.
func (vs *VirtualServer) MaxServers() int {
	entries := 1
	for i := range vs.Checks {
		entries += 1 + len(vs.Checks[i].Question.String())/bytesPerEntry
	}
	return maxEntries / (len(vs.Addresses) * len(vs.Ports) * entries)
}
