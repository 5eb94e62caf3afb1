package programs

import "testing"

func TestSumSeriesMatchesWholeName(t *testing.T) {
	const text = `# HELP members Other directors.
# TYPE members gauge
members_total 7
members 1
requests{code="200",path="a b"} 2
requests{code="404"} 3
`
	for name, want := range map[string]float64{"members": 1, "requests": 5} {
		if got, err := sumSeries(text, name); err != nil || got != want {
			t.Errorf("sumSeries(%q) = %v, %v, want %v", name, got, err, want)
		}
	}
	if _, err := sumSeries(text, "member"); err == nil {
		t.Error("sumSeries() matched a prefix of a name")
	}
}
