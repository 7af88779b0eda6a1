package logcopy

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
)

// The copy ends at offset 10, in an epoch that the leader does not know.
func TestSource_DivergingEpoch(t *testing.T) {
	for name, test := range map[string]struct {
		epochEndOffset, nextBatch int64
		want                      error
	}{
		"compaction has removed the epoch": {20, 20, errOutdated},
		"and nothing after it":             {10, 10, errOutdated},
		"an earlier epoch goes on":         {20, 12, ErrLost},
		"a later epoch begins too early":   {9, 9, ErrLost},
	} {
		s := Source{Request: func(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
			p := kmsg.NewFetchResponseTopicPartition()
			if request.(*kmsg.FetchRequest).Topics[0].Partitions[0].LastFetchedEpoch >= 0 {
				p.DivergingEpoch.EndOffset = test.epochEndOffset
			} else {
				b, err := record.NewBuilder(record.Unattributed()).Add(record.Record{}).Build()
				if err != nil {
					return nil, err
				}
				b.SetBaseOffset(test.nextBatch)
				p.RecordBatches = b
			}
			return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}}, nil
		}}
		if _, err := s.fetch(t.Context(), 10, 3); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", name, err, test.want)
		}
	}
}
