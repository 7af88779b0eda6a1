package pull

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/partition"
)

type syncedLog struct{ *epochLog }

func (syncedLog) FlushesFirst() bool { return true }

// The next Fetch acknowledges the flushed partitions, and not the one whose append failed.
func TestAppend_FlushesOverlap(t *testing.T) {
	h := &harness{t: t}
	var overlapped []int
	plan := New(Settings{
		BrokerEpoch: func() partition.BrokerEpoch { return 1 }, Limits: func() Limits { return limits },
		Parallel: func(n int, f func(int)) {
			overlapped = append(overlapped, n)
			for i := range n {
				f(n - 1 - i)
			}
		},
	})
	var topic kmsg.FetchResponseTopic
	for i, log := range []Log{
		syncedLog{&epochLog{h: h}}, &epochLog{h: h}, syncedLog{&epochLog{h: h, err: errors.New("I/O error")}}, syncedLog{&epochLog{h: h}},
	} {
		plan.Assign(Assignment{Key: Key{Index: int32(i)}, Log: log})
		fetched := kmsg.NewFetchResponseTopicPartition()
		fetched.Partition, fetched.RecordBatches = int32(i), make([]byte, i+1)
		topic.Partitions = append(topic.Partitions, fetched)
	}
	request, _ := plan.Next(1)
	plan.Answered(request, &kmsg.FetchResponse{SessionID: 1, Topics: []kmsg.FetchResponseTopic{topic}}, nil, 1)
	request, _ = plan.Next(2)
	offsets := map[int32]int64{}
	for _, p := range request.(*kmsg.FetchRequest).Topics[0].Partitions {
		offsets[p.Partition] = p.FetchOffset
	}
	if !slices.Equal(overlapped, []int{3}) || !maps.Equal(offsets, map[int32]int64{0: 1, 1: 2, 3: 4}) {
		t.Errorf("%v appends overlapped, and the next Fetch is at %v", overlapped, offsets)
	}
}
