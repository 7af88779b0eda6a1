package policy

import (
	"testing"

	"sluice/addon/bucket/catalog"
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

// A second unclean election has undone the one of epoch 2, and the log has then lost its records. The
// deleted segment of that epoch does not show that they were replaced.
func TestObsolete_KeepsWhatALogHasLostAfterItsDeletedRecords(t *testing.T) {
	undone := copyOf(10, 13, copied)
	undone.Epochs[0].Epoch = 2
	v := viewOf(t, undone, copyOf(13, 20, copied), copyOf(20, 30, copying))
	v.LogStartOffset, v.LogEndOffset = 13, 13
	v.History = []catalog.Epoch{{Epoch: 4, StartOffset: 13}}
	if got := v.Obsolete(); len(got) != 1 || got[0].EndOffset != 13 {
		t.Errorf("%v are obsolete, want only the first segment", got)
	}
}
