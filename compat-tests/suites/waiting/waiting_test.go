package waiting

import (
	"os"
	"strings"
	"testing"
)

// TestList: the list reads, an entry covers what it says, and a line that says nothing new or names no API is refused.
func TestList(t *testing.T) {
	if _, err := List(); err != nil {
		t.Fatal(err)
	}
	entries, err := parse("# why\nCreateACLs kgo TestACL*\nobservers sarama a name of words\n")
	if err != nil || len(entries) != 2 {
		t.Fatalf("%v, %v", entries, err)
	}
	if entries[1].Comment != "why" {
		t.Errorf("the second entry of a block has the reason %q", entries[1].Comment)
	}
	for _, c := range []struct {
		suite, test string
		covered     [2]bool
	}{
		{"kgo", "TestACL/sub", [2]bool{true, false}}, {"kgo", "TestA", [2]bool{}}, {"sarama", "TestACL", [2]bool{}},
		{"sarama", "a name of words", [2]bool{false, true}}, {"sarama", "a name of words and more", [2]bool{}},
	} {
		for i, e := range entries {
			if e.Covers(c.suite, c.test) != c.covered[i] {
				t.Errorf("%s %s and %+v", c.suite, c.test, e)
			}
		}
	}
	for _, bad := range []string{"CreateACLs kgo", "NoSuchAPI kgo TestA", "CreateACLs kgo TestA*\nCreateACLs kgo TestAB"} {
		if _, err := parse(bad); err == nil {
			t.Errorf("taken: %q", bad)
		}
	}
}

// TestServed: nothing waits for an API that is served, where a line would hide what breaks.
func TestServed(t *testing.T) {
	apis, err := os.ReadFile("../../../docs/reference/apis.md") // which the table of APIs writes
	if err != nil {
		t.Fatal(err)
	}
	entries, err := List()
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.Contains(string(apis), " | "+e.For+" | ") {
			t.Errorf("%s is served, and %s of %s still waits for it, in line %d", e.For, e.Tests, e.Suite, e.Line)
		}
	}
}
