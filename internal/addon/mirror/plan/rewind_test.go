package plan

import (
	"errors"
	"fmt"
	"testing"

	"sluice/internal/addon/mirror/status"
	"sluice/internal/contract/mirror"
	"sluice/protocol/uuid"
)

// adopt has one partition.
func (s *script) adopt() []string {
	log := AdoptedLog{End: number(s.arg("end")), CopiedEnd: number(s.arg("copied")), Markers: 1, CommonEnd: number(s.arg("common")), Rest: s.log("rest")}
	a, err := AdoptionView{WasCopy: s.HasArg("copied"), WasSource: s.HasArg("common"), Logs: map[int32]AdoptedLog{0: log}}.Plan()
	if err != nil {
		return []string{err.Error()}
	}
	return append([]string{fmt.Sprintf("keeps %d, continues=%v", a.Rewind.Discard[0].From, a.Continues)}, consent(a.CheckConsent)...)
}

func (s *script) repair() []string {
	r := NewRepair(2)
	r.Discard[1] = span(s.arg("discard"))
	return consent(r.CheckConsent)
}

func consent(check func(uuid.UUID, []string) error) []string {
	loss, asks := errors.AsType[status.Condition](check(uuid.UUID{1}, []string{"another loss"}))
	switch accepted := []string{loss.Loss}; {
	case !asks:
		return nil
	case check(uuid.UUID{1}, accepted) != nil || check(uuid.UUID{2}, accepted) == nil:
		return []string{"the consent does not cover exactly its topic"}
	}
	return []string{fmt.Sprintf("%s: %s", loss.State, loss.Detail)}
}

func TestAdoption_OnePartitionDecidesALoss(t *testing.T) {
	reads := 0
	rest := func(func(Record) bool) { reads++ }
	a, err := AdoptionView{WasSource: true, Logs: map[int32]AdoptedLog{0: {End: 1, Rest: rest}, 1: {Rest: rest}}}.Plan()
	if asks := consent(a.CheckConsent); err != nil || reads != 1 || asks == nil {
		t.Errorf("reads %d logs, asks %v, error %v", reads, asks, err)
	}
}

// begin is about topic a.
func (s *script) begin() []string {
	r := &Rewind{Repair: s.HasArg("repair")}
	if s.HasArg("unplanned") {
		r = nil
	}
	goal := mirror.Goal(s.arg("goal"))
	if r.MayBegin("a", goal, ScopeOf(goal, s.stage(), func(string) bool { return false }), s.HasArg("switched")) {
		return []string{"begins"}
	}
	return []string{fmt.Sprintf("gives up, to phase %q", r.GivenUp(mirror.Mark{Phase: mirror.Rewinding}).Phase)}
}

// emptied discards five records of one of two partitions.
func (s *script) emptied() []string {
	r := NewRepair(2)
	r.Discard[1] = status.Range{To: 5}
	r.Checked = s.HasArg("checked")
	return []string{fmt.Sprint(r.Emptied(mirror.Phase(s.arg("phase")), func(int32) int64 { return number(s.arg("end")) }))}
}

func TestUnsettled_IgnoresTheCutsOfEarlierRewinds(t *testing.T) {
	r := &Rewind{Discard: map[int32]status.Range{0: {From: 5, To: 7}, 1: {From: 5, To: 5}}}
	got := r.Unsettled(map[int32]mirror.Cut{0: {Offset: 3}, 1: {Offset: 3}})
	if got[0] != (status.Range{From: 3, To: 7}) || got[1] != r.Discard[1] || r.Discard[0].From != 5 {
		t.Errorf("got %v of %v", got, r.Discard)
	}
}
