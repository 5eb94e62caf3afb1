package rigtest

import "testing"

func TestSelectsAny(t *testing.T) {
	for pattern, want := range map[string]bool{
		"":                        true,
		"Networkd":                true,
		"^(TestNAT|TestUFW)$":     true,
		"TestNetworkd/alone":      true,
		"TestNAT/IPv4|TestUFW":    true,
		"(TestNAT/IPv4|TestUFW)":  true,
		"^(TestNAT|TestEgress)$":  false,
		"TestPartitions/Networkd": false,
	} {
		if got := selectsAny(pattern, []string{"TestNetworkd", "TestUFW"}); got != want {
			t.Errorf("selectsAny(%q) = %t, want %t", pattern, got, want)
		}
	}
}
