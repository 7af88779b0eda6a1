package logcopy

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logread"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
)

const fetchBytes = 4 << 20

// dir returns the directory of the partition's parts, below a prefix.
func dirOf(id topicpartition.Key, prefix string) string {
	return fmt.Sprintf("%s%s/%d/", prefix, id.TopicID, id.Index)
}

// Source is a partition to copy.
type Source struct {
	topicpartition.Key
	Name        string // of the topic
	LeaderEpoch record.LeaderEpoch
	LogBytes    int64 // the size of the leader's log, or -1 if it is unknown
	// Request sends a Fetch or ListOffsets request to the leader.
	Request logread.Sender
	OnLoss  LossRule
}

// A LossRule says what becomes of a copy that has records which its partition lacks.
type LossRule int

// The rules.
const (
	Fail    LossRule = iota // the copy stays, and the round fails with ErrLost
	Keep                    // the copy stays, and is only marked as Behind
	Replace                 // the records are given up
)

// fetch reads the committed records that follow a copy. The leader checks, as for a follower, that its
// log has the copy's history. The error is ErrLost if not, and errOutdated if retention or compaction
// has removed the place at which the copy ends.
func (s *Source) fetch(ctx context.Context, offset int64, lastEpoch record.LeaderEpoch) (*kmsg.FetchResponseTopicPartition, error) {
	fetched, err := logread.Fetch{
		Topic: s.Name, TopicID: s.TopicID, Partition: s.Index, Offset: offset, LeaderEpoch: &s.LeaderEpoch, LastEpoch: &lastEpoch,
		MaxBytes: fetchBytes, MaxResponseBytes: fetchBytes, Committed: true,
	}.Send(ctx, s.Request)
	if err != nil {
		return nil, err
	}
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
	return logread.Lookup{Topic: s.Name, Partition: s.Index, Timestamp: logread.Earliest, LeaderEpoch: &s.LeaderEpoch}.Offset(ctx, s.Request)
}
