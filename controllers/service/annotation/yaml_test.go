package annotation

import "testing"

func TestJSONWithAByteOrderMarkKeepsItsEscapes(t *testing.T) {
	const want = `{"path":"\/healthz"}`
	if got, err := ToJSON("\ufeff" + want); err != nil || string(got) != want {
		t.Errorf("ToJSON() = %s, %v, want %s", got, err, want)
	}
}
