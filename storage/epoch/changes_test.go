package epoch

import (
	"testing"

	"sluice/protocol/record"
)

func TestLatestEpoch(t *testing.T) {
	c, _ := newCache(t)
	if got := c.LatestEpoch(); got != record.NoLeaderEpoch {
		t.Errorf("an empty cache has epoch %d", got)
	}
	c.Assign(3, 0)
	if got := c.LatestEpoch(); got != 3 {
		t.Errorf("epoch %d, want 3", got)
	}
}

func TestAssign_KeepsOneEntryPerEpoch(t *testing.T) {
	c, _ := newCache(t)
	for _, e := range []Entry{{1, 0}, {2, 10}, {1, 15}} {
		c.Assign(e.Epoch, e.StartOffset)
	}
	if got := c.String(); got != "1@15" {
		t.Error(got)
	}
}

func TestCache_WithoutAChangeCopiesNothing(t *testing.T) {
	c, _ := newCache(t)
	c.Assign(1, 5)
	before := &c.Entries()[0]
	c.Assign(1, 5)
	c.TruncateFromStart(5)
	if err := c.TruncateFromEnd(6); err != nil || &c.Entries()[0] != before {
		t.Errorf("the entries were replaced: %v", err)
	}
}

// The file has epoch 1 from offset 0 and epoch 2 from 10. A removed entry would look valid there, even
// if the cache has changed it since.
func TestTruncateFromEnd_WritesOnlyToRemoveASavedEntry(t *testing.T) {
	for name, test := range map[string]struct {
		change    func(*Cache)
		endOffset int64
		want      string
	}{
		"an unsaved entry":           {func(c *Cache) { c.Assign(3, 20); c.Assign(4, 30) }, 30, "1@0 2@10"},
		"one that replaced an entry": {func(c *Cache) { c.Assign(3, 10) }, 10, "1@0"},
		"one whose start has moved":  {func(c *Cache) { c.TruncateFromStart(15) }, 15, ""},
	} {
		c, fs := newCache(t)
		if err := c.Replace([]Entry{{1, 0}, {2, 10}}, 20); err != nil {
			t.Fatal(err)
		}
		test.change(c)
		if err := c.TruncateFromEnd(test.endOffset); err != nil {
			t.Fatal(err)
		}
		if saved, err := Open(fs, "/t"); err != nil || saved.String() != test.want {
			t.Errorf("%s: the file has %q, want %q: %v", name, saved, test.want, err)
		}
	}
}
