package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestUnwrap(t *testing.T) {
	const wrapped = `port:
  description: |-
    port is the
    first port.

    It is one of:
    - a number that
      is free
    - zero
  items:
    type: string
    maxLength: 5
`
	const want = `port:
  description: |-
    port is the first port.

    It is one of:
    - a number that is free
    - zero
  items:
    type: string
    maxLength: 5
`
	if diff := cmp.Diff(want, unwrap(wrapped)); diff != "" {
		t.Errorf("unwrap (-want +got):\n%s", diff)
	}
}
