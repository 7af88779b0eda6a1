package partlog

import (
	"slices"
	"testing"

	"sluice/storage/vfs/errorfs"
)

// A node recovers thousands of intact logs after a kill, so each journal write or sync counts.
func TestOpen_IntactLogIsRecoveredCheaply(t *testing.T) {
	for name, test := range map[string]struct {
		closedBefore bool
		want         []errorfs.Op
	}{
		"new": {},
		// The producer snapshot goes, and both indexes are opened; only the time index has an entry.
		"with index files": {closedBefore: true, want: []errorfs.Op{errorfs.OpRemove, errorfs.OpCreate, errorfs.OpCreate, errorfs.OpWrite}},
	} {
		l, mem := newLog(t, nil)
		mustAppend(t, l, plain(t, 10, 1000), 1000)
		if test.closedBefore {
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
		}
		l.Discard()
		var got []errorfs.Op
		disk := errorfs.Wrap(mem, func(op errorfs.Op, _ string, _ int) error {
			if op.Mutates() && op != errorfs.OpMkdirAll {
				got = append(got, op)
			}
			return nil
		})
		l = mustOpen(t, Options{FS: disk, Dir: "/t-0", NowMs: 1000})
		if !slices.Equal(got, test.want) || l.LogEndOffset() != 1 {
			t.Errorf("%s: the log ends at %d after %v, want 1 after %v", name, l.LogEndOffset(), got, test.want)
		}
	}
}
