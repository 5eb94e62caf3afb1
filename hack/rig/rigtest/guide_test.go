package rigtest

import (
	"fmt"
	"strings"
	"testing"
)

// The scenarios that use these examples need a guest, so make test would not notice an edit that breaks them.
func TestRoutersOfTheGuideMatchItsValues(t *testing.T) {
	const page = "../../../docs/guides/bgp.md"
	bgp := bgpValues(t, page)
	if bgp == nil || len(bgp.Peers) == 0 {
		t.Fatalf("the values have the BGP settings %+v, want a peer", bgp)
	}
	for _, router := range []string{"bird", "frr"} {
		config := CodeBlock(t, page, router)
		for _, asn := range []int64{bgp.LocalASN, bgp.Peers[0].ASN} {
			if !strings.Contains(config, fmt.Sprint(asn)) {
				t.Errorf("the configuration of %s lacks the ASN %d", router, asn)
			}
		}
	}
}
