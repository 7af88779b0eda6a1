package replica

import (
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// Below min.insync.replicas the high watermark stands still, so a follower can reach it and still
// lag. It would join the ISR, and leave it again at the next check (KAFKA-19996).
func TestGrowth_BelowTheMinimumWaitsForALaggingFollower(t *testing.T) {
	for _, test := range []struct {
		name      string
		minimum   int
		throttled []string
		offset    int64
		joins     bool
	}{
		{name: "at the high watermark", minimum: 2, offset: 0},
		{name: "at the log end", minimum: 2, offset: 2, joins: true},
		{name: "throttled outside the ISR", minimum: 2, throttled: []string{"*"}, offset: 0, joins: true},
	} {
		w := newWorld(t, vfs.NewMem())
		w.configs["t"] = &TopicConfig{Log: *partlog.DefaultConfig(), MinInSyncReplicas: test.minimum, ThrottledLeaders: ParseThrottled(test.throttled)}
		p := partitionRecord(topicID(1), 0, 1, 2)
		p.ISR = []int32{1}
		w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, p)
		r := w.get("t", 0)
		leaderOnly := partition.AppendQuery{RequiredAcks: 1, LeaderEpoch: record.NoLeaderEpoch}
		if _, err := r.Append(batch(t, "a", "b"), leaderOnly, record.Client, w.nowMs); err != nil {
			t.Fatal(err)
		}
		_, slice, err := r.Read(partition.ReadQuery{
			Offset: test.offset, LastFetchedEpoch: record.NoLeaderEpoch, Isolation: partition.ReadLogEnd,
			Follower: &partition.FollowerFetch{Broker: 2, BrokerEpoch: partition.AnyBrokerEpoch, FetchOffset: test.offset, NowMs: w.nowMs},
		})
		if err != nil {
			t.Fatal(err)
		}
		slice.Close()
		if joins := w.set.NextISRRequest() != nil; joins != test.joins {
			t.Errorf("%s: joins is %v", test.name, joins)
		}
	}
}
