package plan

import (
	"errors"
	"fmt"
	"testing"

	"sluice/addon/mirror/status"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/uuid"
)

// The methods of script in this file are commands of the scripts in testdata. Each returns its output.

// adopt plans how a topic with one partition becomes a copy. Its log ends at end. With copied, this mirror
// has copied it up to that offset. With common, the source has copied it, and both have the records before that one.
func (s *script) adopt() []string {
	log := AdoptedLog{
		End: number(s.arg("end")), CopiedEnd: number(s.arg("copied")), CommonEnd: number(s.arg("common")), Rest: s.log("rest"),
		Markers: 1, // the stop has appended one abort marker, whose loss needs no consent
	}
	view := AdoptionView{WasCopy: s.HasArg("copied"), WasSource: s.HasArg("common"), Logs: map[int32]AdoptedLog{0: log}}
	a, err := view.Plan()
	if err != nil {
		return []string{err.Error()}
	}
	return append([]string{fmt.Sprintf("keeps %d, continues=%v", a.Rewind.Discard[0].From, a.Continues)}, consent(a.CheckConsent)...)
}

// repair plans that the second of two partitions of a diverged copy discards the offsets of discard.
func (s *script) repair() []string {
	r := NewRepair(2)
	r.Discard[1] = span(s.arg("discard"))
	return consent(r.CheckConsent)
}

// consent returns the question that check asks the operator, if any. The answer must satisfy check for the
// same topic, and for no other.
func consent(check func(topic uuid.UUID, accepted []string) error) []string {
	topic, otherTopic := uuid.UUID{1}, uuid.UUID{2}
	question, asks := errors.AsType[status.Condition](check(topic, []string{"another loss"}))
	if !asks {
		return nil
	}
	accepted := []string{question.Loss}
	if check(topic, accepted) != nil || check(otherTopic, accepted) == nil {
		return []string{"the consent does not cover exactly its topic"}
	}
	return []string{fmt.Sprintf("%s: %s", question.State, question.Detail)}
}

// Each read of a partition's uncopied records is a fetch. Once one partition loses a record, the topic needs
// consent, and the plan reads no other.
func TestAdoption_OnePartitionDecidesALoss(t *testing.T) {
	reads := 0
	unreadable := func(func(Record) bool) { reads++ } // so partition 0's record does not pass for an abort marker
	view := AdoptionView{WasSource: true, Logs: map[int32]AdoptedLog{0: {End: 1, Rest: unreadable}, 1: {Rest: unreadable}}}
	a, err := view.Plan()
	if asks := consent(a.CheckConsent); err != nil || reads != 1 || asks == nil {
		t.Errorf("reads %d logs, asks %v, error %v", reads, asks, err)
	}
}

// begin says whether the rewind of topic a may begin under the mirror's goal, or to which phase it returns.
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

// emptied says whether a topic may lack records while a partition that had five is copied again up to end.
func (s *script) emptied() []string {
	r := NewRepair(2)
	r.Discard[1] = status.Range{To: 5}
	r.Checked = s.HasArg("checked")
	return []string{fmt.Sprint(r.Emptied(mirror.Phase(s.arg("phase")), func(int32) int64 { return number(s.arg("end")) }))}
}

func TestUnsettled_IgnoresTheCutsOfEarlierRewinds(t *testing.T) {
	discards, keepsAll := status.Range{From: 5, To: 7}, status.Range{From: 5, To: 5}
	r := &Rewind{Discard: map[int32]status.Range{0: discards, 1: keepsAll}}
	openTransaction := mirror.Cut{Offset: 3} // in partition 1, it can only be from an earlier rewind
	got := r.Unsettled(map[int32]mirror.Cut{0: openTransaction, 1: openTransaction})
	if want := (status.Range{From: 3, To: 7}); got[0] != want || got[1] != keepsAll {
		t.Errorf("got %v, want %v and %v", got, want, keepsAll)
	}
	if r.Discard[0] != discards {
		t.Errorf("the plan has changed to %v", r.Discard)
	}
}
