package replica

import (
	"math"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/replication/partition"
	"sluice/storage/segment"
)

// The log has segments at offsets 0, 2 and 4, and loses one. Broker 2 has the records below offset 3.
func TestReview_RecordsAfterAGapCountOnlyIfTheyAreCommitted(t *testing.T) {
	for name, test := range map[string]struct {
		lost, committed int64
		leads           bool
	}{
		"the first segments, before uncommitted records": {lost: 0, committed: 3},
		"a later segment, before uncommitted records":    {lost: 2, committed: 4},
		"the first segments, before committed records":   {lost: 0, committed: 5, leads: true},
		"a later segment, before committed records":      {lost: 2, committed: 5, leads: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLeaderless(t, 1, 2)
			w.apply(&logrecord.BrokerRegistrationChangeRecord{BrokerID: 2, BrokerEpoch: 1, Fenced: -1})
			w.apply(election(2))
			r := w.get("t", 0)
			for offset := int64(2); offset < 6; offset += 2 {
				must(t, r.log().Roll(math.MaxInt64, w.nowMs))
				b := batch(t, "c", "d")
				b.SetBaseOffset(offset)
				b.SetLeaderEpoch(2)
				_, err := r.AppendFetched(partition.Fetched{LeaderEpoch: 2, FetchOffset: offset, Batches: b, HighWatermark: test.committed}, w.nowMs)
				must(t, err)
			}
			var lost []string
			for base := test.lost; base < 4; base += 2 {
				lost = append(lost, "t-0/"+segment.FileName(base, segment.LogSuffix))
			}
			w.apply(election(-1))
			w.restartWithout(lost...)
			w.restart() // the checkpoints now describe the log with its gap
			w.apply(election(1))
			r = w.get("t", 0)
			r.noteFollower(partition.ReadQuery{
				LeaderEpoch: 4, LastFetchedEpoch: 2,
				Follower: &partition.FollowerFetch{Broker: 2, BrokerEpoch: partition.AnyBrokerEpoch, FetchOffset: 3},
			})
			w.set.suspects.review()
			if leads, nominates := r.writer.state.Leads(), w.set.NextISRRequest() != nil; leads != test.leads || nominates == leads {
				t.Errorf("leads: %t, nominates broker 2: %t", leads, nominates)
			}
		})
	}
}
