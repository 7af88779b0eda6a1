package status

import (
	"slices"
	"strings"
	"testing"
)

func TestAudit_ListsARepeatedFindingOnce(t *testing.T) {
	conflict, other := Missing.Found("schemas", "is in state conflict"), Pending.Found("group g", "has members")
	got := Audit{}.With(other, conflict).With(conflict).Findings
	if want := []Finding{conflict, other}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAudit_CountsBusyPartitions(t *testing.T) {
	busy := func(name string) Finding { return Finding{Kind: Pending, Subject: name, Busy: true} }
	one := Audit{}.With(busy("t-0"), Missing.Found("t-1", "is behind"))
	if got := one.CountingBusy().Findings; !slices.Equal(got, one.Findings) {
		t.Errorf("one busy partition gives %v", got)
	}
	got := one.With(busy("t-2"), busy("u-0")).CountingBusy()
	if len(got.Findings) != 2 || !got.Loses || !strings.HasSuffix(got.Findings[1].Detail, ": 3, such as t-0") {
		t.Errorf("three give %+v", got)
	}
}
