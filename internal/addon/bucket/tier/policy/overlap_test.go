package policy

import (
	"testing"

	"sluice/internal/addon/bucket/catalog"
	"sluice/protocol/record"
)

// A later copy that starts where an earlier one does must not hide that one from deletion
// (KAFKA-20932).
func TestObsolete_IncludesReplacedCopies(t *testing.T) {
	v := viewOf(t, copyOf(0, 10, copied), copyOf(10, 20, copied), copyOf(0, 15, copied))
	v.LogStartOffset = 20
	if got := len(v.Obsolete()); got != 3 {
		t.Errorf("%d of 3 copies are deleted", got)
	}
}

// Once tiering is off, the expiry of copies no longer moves the log start offset (KAFKA-20148).
func TestRetainFrom_NotAfterTieringIsTurnedOff(t *testing.T) {
	v := viewOf(t, copyOf(0, 20, deleted), copyOf(20, 30, deleting), copyOf(30, 40, copied))
	v.LogStartOffset = 20
	v.Log.Tiered, v.Log.RetentionMs, v.DeleteOnDisable = false, 1, true
	if got := v.RetainFrom(); got != 20 {
		t.Errorf("the log would start at %d", got)
	}
}

// An unclean election has cut the log at 10, and a purge has then deleted all records.
func TestObsolete_ReplacedRecordsGoWithThoseThatReplacedThem(t *testing.T) {
	inEpoch := func(epoch record.LeaderEpoch, start, end int64, state catalog.State) *catalog.Segment {
		s := copyOf(start, end, state)
		s.Epochs[0].Epoch = epoch
		return s
	}
	for name, test := range map[string]struct {
		startOffset, endOffset int64
		history                []catalog.Epoch
		want                   int
	}{
		"after the purge":                      {13, 13, []catalog.Epoch{{Epoch: 2, StartOffset: 13}}, 3},
		"while a later record remains":         {12, 13, []catalog.Epoch{{Epoch: 2, StartOffset: 12}}, 0},
		"if an election has undone the cut":    {13, 30, []catalog.Epoch{{Epoch: 1, StartOffset: 13}}, 1},
		"if that leader lacks the last offset": {13, 20, []catalog.Epoch{{Epoch: 1, StartOffset: 13}}, 1},
		"if the history lacks their offsets":   {13, 40, []catalog.Epoch{{Epoch: 2, StartOffset: 30}}, 1},
		"without a history":                    {13, 13, nil, 1},
	} {
		v := viewOf(t, inEpoch(1, 10, 20, copying), inEpoch(1, 20, 30, copied), inEpoch(2, 10, 13, copied))
		v.LogStartOffset, v.LogEndOffset, v.History = test.startOffset, test.endOffset, test.history
		if got := len(v.Obsolete()); got != test.want {
			t.Errorf("%s: %d segments are obsolete, want %d", name, got, test.want)
		}
	}
}

func TestObsolete_KeepsWhatALogHasLostAfterItsDeletedRecords(t *testing.T) {
	v := viewOf(t, copyOf(10, 13, copied), copyOf(13, 20, copying))
	v.LogStartOffset, v.LogEndOffset = 13, 13
	if got := v.Obsolete(); len(got) != 1 || got[0].EndOffset != 13 {
		t.Errorf("%v are obsolete, want only the first segment", got)
	}
}
