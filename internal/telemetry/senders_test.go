package telemetry

import (
	"net/url"
	"strings"
	"testing"
)

func TestParseSenders(t *testing.T) {
	for text, valid := range map[string]bool{
		"": true,
		"client=192.0.2.7&director=192.0.2.21&director=2001%3Adb8%3A%3A21": true,
		"client=me": false,
		"director=": false,
		strings.Repeat("director=192.0.2.21&", MaxDirectorAddresses+1): false,
	} {
		query, _ := url.ParseQuery(text)
		got, err := ParseSenders(query)
		if (err == nil) != valid || valid && got.Query().Encode() != text {
			t.Errorf("ParseSenders(%.80q) = %v, %v", text, got, err)
		}
	}
}
