package main

import (
	"errors"
	"io"
	"testing"
)

// scripted is a fake port that returns the given reads, and then EOF. An empty string is also an
// EOF.
type scripted struct {
	io.Writer
	reads []string
}

func (s *scripted) Read(into []byte) (int, error) {
	if len(s.reads) == 0 {
		return 0, io.EOF
	}
	next := s.reads[0]
	s.reads = s.reads[1:]
	if next == "" {
		return 0, io.EOF
	}
	return copy(into, next), nil
}

func TestStaleHangUpDoesNotEndTheNextCall(t *testing.T) {
	port := &debouncedPort{ReadWriter: &scripted{reads: []string{"hello", "", "", "open"}}}
	for _, want := range []string{"hello", "open"} {
		into := make([]byte, 16)
		n, err := port.Read(into)
		if err != nil || string(into[:n]) != want {
			t.Fatalf("Read() = %q, %v, want %q", into[:n], err, want)
		}
	}
	if n, err := port.Read(make([]byte, 16)); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("Read() = %d, %v after the caller left, want EOF", n, err)
	}
}

func TestPortWithoutCallerReturnsEOF(t *testing.T) {
	reads := &scripted{reads: []string{"", "the next caller's data"}}
	if n, err := (&debouncedPort{ReadWriter: reads}).Read(make([]byte, 16)); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("Read() = %d, %v, want EOF", n, err)
	}
}
