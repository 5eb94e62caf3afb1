package harness

import "testing"

func TestDescribe(t *testing.T) {
	const host = "processor : 0\nmodel name\t: Some CPU\nprocessor : 1\nmodel name\t: Some CPU\n"
	for guest, want := range map[string]string{
		"model name\t: QEMU TCG CPU version 2.5+\n": "Some CPU, 2 cores; 1-CPU guest by software emulation, kernel 6.1",
		host: "Some CPU, 2 cores; 2-CPU guest by KVM, kernel 6.1",
	} {
		if got := describe(host, 2, guest, "6.1"); got != want {
			t.Errorf("describe() = %q, want %q", got, want)
		}
	}
}
