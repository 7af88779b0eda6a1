package logcopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

const (
	fetchBytes     = 4 << 20
	readCommitted  = 1
	earliestOffset = -2
)

var errIncomplete = errors.New("the response lacks the partition")

// ID identifies a partition.
type ID struct {
	Topic uuid.UUID
	Index int32
}

// dir returns the directory of the partition's parts, below a prefix.
func (id ID) dir(prefix string) string { return fmt.Sprintf("%s%s/%d/", prefix, id.Topic, id.Index) }

// Source is a partition to copy.
type Source struct {
	ID
	Name        string // of the topic
	LeaderEpoch record.LeaderEpoch
	LogBytes    int64 // the size of the leader's log, or -1 if it is unknown
	// Request sends a Fetch or ListOffsets request to the leader.
	Request func(context.Context, kmsg.Request) (kmsg.Response, error)
}

// fetch reads the committed records that follow a copy. The leader checks, as for a follower, that its
// log has the copy's history. The error is ErrLost if not, and errOutdated if retention or compaction
// has removed the place at which the copy ends.
func (s *Source) fetch(ctx context.Context, offset int64, lastEpoch record.LeaderEpoch) (*kmsg.FetchResponseTopicPartition, error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.CurrentLeaderEpoch, p.PartitionMaxBytes = s.Index, int32(s.LeaderEpoch), fetchBytes
	p.FetchOffset, p.LastFetchedEpoch = offset, int32(lastEpoch)
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.MaxBytes, request.IsolationLevel = -1, fetchBytes, readCommitted
	request.Topics = []kmsg.FetchRequestTopic{{Topic: s.Name, TopicID: s.Topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	untyped, err := s.Request(ctx, request)
	if err != nil {
		return nil, err
	}
	response := untyped.(*kmsg.FetchResponse)
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return nil, cmp.Or(kerr.ErrorForCode(response.ErrorCode), errIncomplete)
	}
	fetched := &response.Topics[0].Partitions[0]
	switch {
	case fetched.ErrorCode == kerr.OffsetOutOfRange.Code:
		start, err := s.logStartOffset(ctx)
		if err == nil && start > offset {
			return nil, errOutdated
		}
		return nil, cmp.Or(err, ErrLost)
	case fetched.ErrorCode == 0 && fetched.DivergingEpoch.EndOffset >= 0 && lastEpoch != record.NoLeaderEpoch:
		return nil, s.explainDivergence(ctx, offset, fetched.DivergingEpoch.EndOffset)
	}
	return fetched, kerr.ErrorForCode(fetched.ErrorCode)
}

// explainDivergence returns errOutdated if compaction explains why the leader lacks the copy's last
// epoch, and otherwise ErrLost. A replica that has copied a compacted log knows only the epochs that
// still have batches. The one before the copy's then seems to last until the next batch.
func (s *Source) explainDivergence(ctx context.Context, offset, epochEndOffset int64) error {
	if epochEndOffset < offset {
		return ErrLost
	}
	fetched, err := s.fetch(ctx, offset-1, record.NoLeaderEpoch) // without an epoch, it cannot diverge
	if err != nil {
		return err
	}
	if next, _, err := record.Split(fetched.RecordBatches); err == nil && next.BaseOffset() >= epochEndOffset {
		return errOutdated
	}
	return ErrLost
}

func (s *Source) logStartOffset(ctx context.Context) (int64, error) {
	response, err := s.Request(ctx, &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: s.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: s.Index, CurrentLeaderEpoch: int32(s.LeaderEpoch), Timestamp: earliestOffset}},
	}}})
	if err != nil {
		return 0, err
	}
	topics := response.(*kmsg.ListOffsetsResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return 0, errIncomplete
	}
	return topics[0].Partitions[0].Offset, kerr.ErrorForCode(topics[0].Partitions[0].ErrorCode)
}
