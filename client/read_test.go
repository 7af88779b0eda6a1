package client

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logread"
	"sluice/protocol/record"
)

// fakeLeader has the offsets from start to end, of which those from local on are on its disk.
type fakeLeader struct {
	start, local, stable, end int64
	batches                   []byte
}

func (l fakeLeader) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	if lookup, ok := request.(*kmsg.ListOffsetsRequest); ok {
		offset := map[int64]int64{logread.Earliest: l.start, logread.EarliestLocal: l.local}[lookup.Topics[0].Partitions[0].Timestamp]
		partitions := []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}}
		return &kmsg.ListOffsetsResponse{Version: 8, Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: partitions}}}, nil
	}
	p := kmsg.FetchResponseTopicPartition{HighWatermark: l.end, LastStableOffset: l.stable, PreferredReadReplica: -1, RecordBatches: l.batches}
	if offset := request.(*kmsg.FetchRequest).Topics[0].Partitions[0].FetchOffset; offset < l.start || offset > l.end {
		p.ErrorCode = kerr.OffsetOutOfRange.Code
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}}, nil
}

func batchAt(t *testing.T, offset int64) []byte {
	builder := record.NewBuilder(record.Unattributed())
	builder.Add(record.Record{Value: []byte("v")})
	b, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	b.SetBaseOffset(offset)
	return b
}

func TestReadNext_TellsEmptyResponsesApart(t *testing.T) {
	const offset = 5
	whole := batchAt(t, offset)
	for name, test := range map[string]struct {
		leader    fakeLeader
		committed bool
		want      Chunk
		records   int
		err       error
	}{
		"records":                   {leader: fakeLeader{end: 9, batches: whole}, want: Chunk{Outcome: Read, Next: 6, EndOffset: 9, Bytes: len(whole)}, records: 1},
		"the end":                   {leader: fakeLeader{local: 9, stable: 5, end: 5}, committed: true, want: Chunk{Outcome: End, Next: 5, EndOffset: 5}},
		"a compacted rest":          {leader: fakeLeader{local: 5, stable: 5, end: 9}, want: Chunk{Outcome: End, Next: 5, EndOffset: 9}},
		"an open transaction":       {leader: fakeLeader{stable: 5, end: 9}, committed: true, want: Chunk{Outcome: OpenTransaction, Next: 5, EndOffset: 5}},
		"a deleted range":           {leader: fakeLeader{start: 7, end: 9}, want: Chunk{Outcome: Deleted, Next: 7}},
		"a download":                {leader: fakeLeader{local: 6, end: 9}, err: logread.ErrOffloaded},
		"a download before the LSO": {leader: fakeLeader{local: 6, stable: 6, end: 9}, committed: true, err: logread.ErrOffloaded},
		"beyond the end":            {leader: fakeLeader{end: 4}, err: kerr.OffsetOutOfRange},
		"a part of a batch":         {leader: fakeLeader{end: 9, batches: whole[:20]}, err: errCutOff},
	} {
		got, err := ReadNext(t.Context(), test.leader, logread.Fetch{Offset: offset, Committed: test.committed})
		records := len(got.Records)
		got.Records = nil
		if fmt.Sprint(got) != fmt.Sprint(test.want) || records != test.records || !errors.Is(err, test.err) {
			t.Errorf("%s: %+v with %d records, %v", name, got, records, err)
		}
	}
}

func TestReadNext_LeavesDownloadsAndDamageToTheCaller(t *testing.T) {
	damaged := batchAt(t, 0)
	damaged[len(damaged)-2]++
	for _, leader := range []fakeLeader{{end: 1, batches: damaged}, {local: 1, end: 1}} {
		if _, err := ReadNext(t.Context(), leader, logread.Fetch{}); err == nil || retriable(err) {
			t.Errorf("Leaders would repeat the read after %v", err)
		}
	}
}

func TestAwaitDownload(t *testing.T) {
	for name, test := range map[string]struct {
		failure  error
		failures int
		want     error
	}{
		"a download ends":  {logread.ErrOffloaded, 3, nil},
		"a download hangs": {logread.ErrOffloaded, 1000, logread.ErrOffloaded},
		"another failure":  {kerr.KafkaStorageError, 1, kerr.KafkaStorageError},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, err := AwaitDownload(t.Context(), time.Second, func() (Chunk, error) {
				test.failures--
				if test.failures >= 0 {
					return Chunk{}, test.failure
				}
				return Chunk{}, nil
			})
			if !errors.Is(err, test.want) {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

// Deleted without a later offset would make the reader repeat its fetch for ever.
func TestSkipDeleted_NeedsALaterStart(t *testing.T) {
	if c, err := skipDeleted(t.Context(), fakeLeader{start: 5}, logread.Fetch{Offset: 5}); !errors.Is(err, kerr.OffsetOutOfRange) {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestLeaderOf(t *testing.T) {
	topic := &kmsg.MetadataResponseTopic{Partitions: []kmsg.MetadataResponseTopicPartition{{Partition: 1, Leader: 0}, {Partition: 0, Leader: -1}}}
	for partition, want := range map[int32]error{0: kerr.LeaderNotAvailable, 1: nil, 2: kerr.LeaderNotAvailable} {
		if _, err := LeaderOf(new(kgo.Client), topic, partition); !errors.Is(err, want) {
			t.Errorf("partition %d: %v, want %v", partition, err, want)
		}
	}
	topic.ErrorCode = kerr.TopicAuthorizationFailed.Code
	if _, err := LeaderOf(new(kgo.Client), topic, 1); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("a refused topic: %v", err)
	}
}

func TestLeadersRetry_EndsAtAFinalError(t *testing.T) {
	for failure, final := range map[error]bool{
		kerr.NotLeaderForPartition: false, context.DeadlineExceeded: false,
		kerr.TopicAuthorizationFailed: true, ErrRecreated: true, kgo.ErrClientClosed: true, context.Canceled: true,
	} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			err := (&Leaders{Patience: time.Second}).Retry(t.Context(), func(context.Context) error {
				attempts++
				return failure
			})
			if !errors.Is(err, failure) || (attempts == 1) != final {
				t.Errorf("%v: %v after %d attempts", failure, err, attempts)
			}
		})
	}
}

func TestDecodeBatches_ReturnsThePartitionsError(t *testing.T) {
	refused := &kmsg.FetchResponseTopicPartition{ErrorCode: kerr.NotLeaderForPartition.Code}
	if _, _, err := DecodeBatches(logread.Fetch{}.Options(), refused); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Error(err)
	}
}
