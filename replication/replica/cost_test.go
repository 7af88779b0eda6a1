//go:build !race

// The race detector allocates.

package replica

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/replication/pull"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// TestCost guards the follower's half of a replication round against drift: it builds a fetch, and
// appends three batches to each of two partitions. Package api guards the leader's half.
func TestCost(t *testing.T) {
	const partitions, batches, rounds, maxAllocations = 2, 3, 200, 13
	const maxFileCalls = 2*partitions + 2 // a write and a read of each, and the journal's write and sync
	disk := errorfs.Wrap(vfs.NewMem(), nil)
	w := newWorld(t, disk)
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)},
		partitionRecord(topicID(1), 0, 2, int32(self)), partitionRecord(topicID(1), 1, 2, int32(self)))
	plan := pull.New(pull.Settings{
		Replica:     partition.BrokerID(self),
		BrokerEpoch: func() partition.BrokerEpoch { return 1 },
		Limits:      func() pull.Limits { return pull.Limits{MaxBytes: 1 << 20, PartitionMaxBytes: 1 << 20} },
		Tell:        func(e pull.Event) { t.Fatalf("%+v", e) },
	})
	one := batch(t, "value")
	one.SetLeaderEpoch(0)
	records := slices.Repeat([]byte(one), batches)
	response := &kmsg.FetchResponse{Version: 17, SessionID: 1, Topics: []kmsg.FetchResponseTopic{{TopicID: topicID(1)}}}
	for i := range int32(partitions) {
		plan.Assign(pull.Assignment{TopicID: topicID(1), Index: i, Topic: "t", Log: w.get("t", i), InSync: func() bool { return true }})
		p := kmsg.NewFetchResponseTopicPartition()
		p.Partition, p.RecordBatches = i, records
		response.Topics[0].Partitions = append(response.Topics[0].Partitions, p)
	}
	end := int64(0)
	round := func() {
		for b := range slices.Chunk(records, len(one)) {
			record.Batch(b).SetBaseOffset(end)
			end++
		}
		request, _ := plan.Next(w.nowMs)
		plan.Answered(request, response, nil, w.nowMs)
	}

	round() // creates the files
	before := disk.Count()
	allocations := testing.AllocsPerRun(rounds-1, round) // it adds one run
	if fileCalls := (disk.Count() - before) / rounds; fileCalls > maxFileCalls || allocations > maxAllocations {
		t.Errorf("a round costs %d file calls and %v allocations, limits %d and %d", fileCalls, allocations, maxFileCalls, maxAllocations)
	}
	if got := w.get("t", 1).LogEndOffset(); got != end {
		t.Errorf("the follower has %d of %d records", got, end)
	}
}
