package rig

import "testing"

func TestUsesKine(t *testing.T) {
	for _, c := range []struct {
		choice                string
		native, want, refused bool
	}{
		{choice: ""},
		{choice: "etcd", native: true},
		{choice: "kine", want: true},
		{choice: "kine", native: true, refused: true},
		{choice: "sqlite", refused: true},
	} {
		if got, err := usesKine(c.choice, c.native); got != c.want || (err != nil) != c.refused {
			t.Errorf("%+v: usesKine() = %t, %v", c, got, err)
		}
	}
}
