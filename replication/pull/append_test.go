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

// recordingLog keeps what it was last given to append.
type recordingLog struct {
	*epochLog
	fetched partition.Fetched
}

func (l *recordingLog) AppendFetched(f partition.Fetched, nowMs int64) (partition.Position, error) {
	l.fetched = f
	return l.epochLog.AppendFetched(f, nowMs)
}

func TestAppend_PassesOnRestoredTo(t *testing.T) {
	offset := []byte{0, 0, 0, 0, 0, 0, 1, 2}
	for name, test := range map[string]struct {
		tag   uint32
		value []byte
		want  int64
	}{
		"the field":     {partition.RestoredToTag, offset, 258},
		"another field": {partition.RestoredToTag + 1, offset, 0},
		"a short value": {partition.RestoredToTag, offset[1:], 0},
		"a long value":  {partition.RestoredToTag, append(offset, 3), 0},
	} {
		plan := New(Settings{BrokerEpoch: func() partition.BrokerEpoch { return 1 }, Limits: func() Limits { return limits }})
		log := &recordingLog{epochLog: &epochLog{h: &harness{t: t}}}
		plan.Assign(Assignment{Log: log})
		fetched := kmsg.NewFetchResponseTopicPartition()
		fetched.RecordBatches = []byte{0}
		fetched.UnknownTags.Set(test.tag, test.value)
		topic := kmsg.FetchResponseTopic{Partitions: []kmsg.FetchResponseTopicPartition{fetched}}
		request, _ := plan.Next(1)
		plan.Answered(request, &kmsg.FetchResponse{SessionID: 1, Topics: []kmsg.FetchResponseTopic{topic}}, nil, 1)
		if log.end != 1 || log.fetched.RestoredTo != test.want {
			t.Errorf("%s: the log ends at %d, and was given %+v", name, log.end, log.fetched)
		}
	}
}
