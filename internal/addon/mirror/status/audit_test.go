package status

import (
	"slices"
	"testing"
)

func TestAudit_ListsARepeatedFindingOnce(t *testing.T) {
	conflict, other := Missing.Found("schemas", "is in state conflict"), Pending.Found("group g", "has members")
	got := Audit{}.With(other, conflict).With(conflict).Findings
	if want := []Finding{conflict, other}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
