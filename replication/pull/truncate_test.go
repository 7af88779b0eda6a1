package pull

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/partition"
)

// Each truncation syncs its log. In turn, those after an election would stop the loop for many seconds.
func TestTruncations_OfAResponseRunTogether(t *testing.T) {
	var groups []int
	written := func() *epochLog { return &epochLog{h: &harness{t: t}, end: 5, epochs: []partition.EpochEnd{{}}} }
	first, second := written(), written()
	plan := following(Settings{Together: func(n int, do func(int)) {
		groups = append(groups, n)
		inOrder(n, do)
	}}, first, second)
	a, b := entry(0, 0, 0), entry(1, 0, 0)
	a.DivergingEpoch.Epoch, a.DivergingEpoch.EndOffset = 0, 2
	b.DivergingEpoch.Epoch, b.DivergingEpoch.EndOffset = 0, 3
	round(plan, a, b)
	round(plan, entry(0, 1, 0))
	if !slices.Equal(groups, []int{2}) || first.end != 3 || second.end != 3 {
		t.Errorf("after the groups %v, the logs end at %d and %d", groups, first.end, second.end)
	}
}

// namedTwice returns a plan after a malformed response. Its first entry for the partition asks for a
// truncation, which fails with err, and its second has an error code.
func namedTwice(s Settings, err error, errorCode int16) *Plan {
	plan := following(s, &epochLog{end: 5, epochs: []partition.EpochEnd{{}}, err: err})
	diverging := entry(0, 0, 0)
	diverging.DivergingEpoch.Epoch, diverging.DivergingEpoch.EndOffset = 0, 2
	round(plan, diverging, entry(0, 0, errorCode))
	return plan
}

func TestTruncation_OfAFencedPartitionIsNoFailure(t *testing.T) {
	var events []Event
	plan := namedTwice(Settings{Tell: func(e Event) { events = append(events, e) }}, errors.New("closed"), kerr.FencedLeaderEpoch.Code)
	if plan.Len() != 0 || len(events) != 1 || events[0].Failed {
		t.Errorf("%d partitions are left, after %+v", plan.Len(), events)
	}
}

func TestTruncation_ItsBackoffDelaysListOffsets(t *testing.T) {
	for nowMs, want := range map[int64]bool{firstBackoffMs: false, firstBackoffMs + 1: true} {
		request, _ := namedTwice(Settings{}, &partition.StorageFull{}, kerr.OffsetOutOfRange.Code).Next(nowMs)
		if _, lists := request.(*kmsg.ListOffsetsRequest); lists != want {
			t.Errorf("at %d: %T", nowMs, request)
		}
	}
}
