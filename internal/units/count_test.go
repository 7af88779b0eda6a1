package units

import (
	"slices"
	"testing"
)

func TestSomeAndFirstOf(t *testing.T) {
	names := []string{"a", "b", "c"}
	for _, c := range []struct {
		limit int
		text  string
		lines []string
	}{
		{1, "a and 2 more", []string{"a", "and 2 more"}},
		{2, "a, b and 1 more", []string{"a", "b", "and 1 more"}},
		{3, "a, b, c", []string{"a", "b", "c"}}, // last, to show that the others left the names alone
	} {
		if got := Some(names, c.limit); got != c.text {
			t.Errorf("Some with limit %d: got %q, want %q", c.limit, got, c.text)
		}
		if got := FirstOf(names, c.limit); !slices.Equal(got, c.lines) {
			t.Errorf("FirstOf with limit %d: got %q, want %q", c.limit, got, c.lines)
		}
	}
}
