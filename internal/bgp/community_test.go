package bgp

import (
	"slices"
	"testing"
)

func TestParseCommunity(t *testing.T) {
	for text, want := range map[string]Community{
		"64513:7": {64513, 7}, "1:2:4294967295": {1, 2, 4294967295}, "no-export": {65535, 65281}, "no-advertise": {65535, 65282},
		"": nil, "7": nil, "65536:1": nil, "1:2:4294967296": nil, "1:2:3:4": nil, "1:": nil, "-1:2": nil,
	} {
		if got, err := ParseCommunity(text); !slices.Equal(got, want) || (err == nil) != (want != nil) {
			t.Errorf("ParseCommunity(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
}

func FuzzParseCommunity(f *testing.F) {
	f.Add("64513:007")
	f.Add("1:2:3")
	f.Fuzz(func(t *testing.T, text string) {
		if first, err := ParseCommunity(text); err == nil {
			if again, err := ParseCommunity(first.String()); !slices.Equal(again, first) {
				t.Errorf("%q reads as %v, and then as %v, %v", text, first, again, err)
			}
		}
	})
}
