package bgp

import (
	"fmt"
	"strconv"
	"strings"
)

// Community holds the two 16-bit numbers of a community (RFC 1997), or the three 32-bit numbers of
// a large community (RFC 8092).
type Community []uint32

// GracefulShutdown asks routers to prefer any other route (RFC 8326).
func GracefulShutdown() Community { return Community{0xffff, 0} }

// ParseCommunity parses A:B, A:B:C, no-export or no-advertise.
func ParseCommunity(text string) (Community, error) {
	switch text {
	case "no-export":
		return Community{0xffff, 0xff01}, nil
	case "no-advertise":
		return Community{0xffff, 0xff02}, nil
	}
	parts := strings.SplitN(text, ":", 4)
	var bits int
	switch len(parts) {
	case 2:
		bits = 16
	case 3:
		bits = 32
	default:
		return nil, fmt.Errorf("the community %.40q is neither A:B nor A:B:C", text)
	}
	community := make(Community, len(parts))
	for i, part := range parts {
		n, err := strconv.ParseUint(part, 10, bits)
		if err != nil {
			return nil, fmt.Errorf("the community %.40q has a part that is not a number of %d bits", text, bits)
		}
		community[i] = uint32(n)
	}
	return community, nil
}

// String returns the numeric form that ParseCommunity reads.
func (c Community) String() string {
	parts := make([]string, len(c))
	for i, n := range c {
		parts[i] = strconv.FormatUint(uint64(n), 10)
	}
	return strings.Join(parts, ":")
}
