package cursor

import (
	"testing"

	"sluice/addon/mirror/status"
)

func TestMissedDeletes_AskOnlyWhereANewCopyCannotReplaceTheLog(t *testing.T) {
	for name, test := range map[string]struct {
		keepsHistory                          bool
		start, sourceStart, startMs, firstEnd int64
		again                                 bool
	}{
		"a table":                   {firstEnd: 2, again: true},
		"a copy that keeps history": {keepsHistory: true},
		"a purged copy":             {start: 1},
		"a purged source":           {sourceStart: 1},
		"a start time":              {startMs: 1},
		"a slow first copy":         {firstEnd: 3},
	} {
		log, rules := Log{Start: test.start, End: 2, DeleteRetentionMs: 100, OnlyCompacted: !test.keepsHistory}, Rules{StartMs: test.startMs}
		afterHole, err := parseBatch("5:a=1")
		if err != nil {
			t.Fatal(err)
		}
		c := New(Progress{Begun: true, FirstEnd: test.firstEnd}, log, rules)
		if out := c.Fetched(Response{Batches: afterHole, Start: test.sourceStart, End: 6, SentMs: 1000}); len(out) > 0 || c.Next().Kind != Halted {
			t.Errorf("%s: the copy goes on", name)
		}
		asks := c.Condition.State == status.Stale && c.Condition.Loss != ""
		nextWaits := New(c.Progress, log, rules).Next().Kind == Halted
		if asks == test.again || c.Changed != test.again || nextWaits != test.again {
			t.Errorf("%s: %+v with %+v", name, c.Condition, c.Progress)
		}
	}
}
