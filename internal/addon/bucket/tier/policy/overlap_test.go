package policy

import "testing"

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
