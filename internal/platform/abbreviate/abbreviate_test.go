package abbreviate

import "testing"

func TestText(t *testing.T) {
	for text, want := range map[string]string{"": "", "abcdef": "abcdef", "abcdefg": "abc...", "abüdef": "ab..."} {
		if got := Text(text, 6); got != want {
			t.Errorf("Text(%q, 6) = %q, want %q", text, got, want)
		}
	}
}

func TestList(t *testing.T) {
	for want, items := range map[string][]string{"": nil, "a, b": {"a", "b"}, "a, b and 1 more": {"a", "b", "c"}} {
		if got := List(items, 2); got != want {
			t.Errorf("List(%q, 2) = %q, want %q", items, got, want)
		}
	}
}
