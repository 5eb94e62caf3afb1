package bgp

import (
	"encoding/json"
	"testing"
)

func TestPeerStoresNoUnusedSetting(t *testing.T) {
	got, err := json.Marshal(Peer{Name: "router"})
	if want := `{"name":"router","asn":0,"port":0,"holdTime":0}`; err != nil || string(got) != want {
		t.Errorf("stored %s, %v; want %s", got, err, want)
	}
}
