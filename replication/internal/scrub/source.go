package scrub

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/progress"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/batchscan"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

const (
	fetchBytes   = 1 << 20
	fetchTimeout = 10 * time.Second
	// debuggingReplicaID is Kafka's id for a Fetch that followers serve too. It reads only
	// committed records and does not count as a follower's progress.
	debuggingReplicaID = -2
)

var (
	errNoCopy     = errors.New("no healthy copy")
	errBadBatches = errors.New("the copy is damaged too, or has diverged")
)

// source reads unverified batches from offset on. None of them should end above limit.
type source func(ctx context.Context, offset int64) (batches []byte, limit int64, err error)

// peersOf returns the sources for one repair attempt. An unreachable peer costs one timeout. With
// partition.ReadCommitted, they return placeholders for the aborted batches below the peer's last stable offset.
func (s *Scrubber) peersOf(r Replica, isolation partition.Isolation) []source {
	var peers []source
	for _, id := range r.Peers() {
		var unreachable error
		peers = append(peers, func(ctx context.Context, offset int64) ([]byte, int64, error) {
			var p kmsg.FetchResponseTopicPartition
			if unreachable == nil {
				p, unreachable = s.fetch(ctx, id, r, offset, isolation)
			}
			if unreachable == nil && isolation == partition.ReadCommitted && len(p.RecordBatches) == 0 {
				p, unreachable = s.fetch(ctx, id, r, offset, partition.ReadUncommitted)
			}
			if err := errors.Join(unreachable, kerr.ErrorForCode(p.ErrorCode)); err != nil {
				return nil, 0, fmt.Errorf("broker %d: %w", id, err)
			}
			if len(p.RecordBatches) == 0 {
				return nil, 0, fmt.Errorf("broker %d has committed only up to offset %d", id, p.HighWatermark)
			}
			return pageOf(p).WithoutAborted(), p.HighWatermark, nil
		})
	}
	return peers
}

// remoteOf returns the source for the copies in tiered storage, if the log has any.
func remoteOf(r Replica) []source {
	read := r.Copies()
	if read == nil {
		return nil
	}
	return []source{func(_ context.Context, offset int64) ([]byte, int64, error) {
		batches, err := read(offset, fetchBytes, fetchTimeout.Milliseconds())
		return batches, r.Log().LogEndOffset(), err
	}}
}

func (s *Scrubber) fetch(ctx context.Context, from metadata.BrokerID, r Replica, offset int64, isolation partition.Isolation) (none kmsg.FetchResponseTopicPartition, err error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = r.Index(), offset, fetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.ReplicaState.ID, request.MaxBytes = debuggingReplicaID, debuggingReplicaID, fetchBytes
	request.IsolationLevel = int8(isolation)
	request.Topics = []kmsg.FetchRequestTopic{{Topic: r.Topic(), TopicID: r.TopicID(), Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	ctx, cancel := progress.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	response, err := s.options.Request(ctx, from, request)
	if err != nil {
		return none, err
	}
	fetched := response.(*kmsg.FetchResponse)
	if len(fetched.Topics) != 1 || len(fetched.Topics[0].Partitions) != 1 {
		return none, errors.Join(errors.New("the Fetch response lacks the partition"), kerr.ErrorForCode(fetched.ErrorCode))
	}
	return fetched.Topics[0].Partitions[0], nil
}

// local reads the intact parts of the damaged log itself.
func local(log *partlog.Log) source {
	return func(ctx context.Context, offset int64) ([]byte, int64, error) {
		slice, err := log.Read(offset, fetchBytes, true, log.LogEndOffset())
		if err != nil {
			return nil, 0, err
		}
		defer slice.Close()
		if err := ctx.Err(); err != nil || slice.Bytes == 0 {
			return nil, 0, err
		}
		batches := make([]byte, slice.Bytes)
		return batches, slice.LogEndOffset, vfs.ReadFull(slice.File, batches, slice.Position)
	}
}

// copier assembles a range of offsets from the first source that has each batch intact.
type copier struct {
	log     *partlog.Log // the damaged one
	scanner *batchscan.Scanner
	sources []source
	gaps    bool // offsets may be missing, as after compaction
}

// copy passes the verified batches from offset to end (exclusive) to write, in order.
func (c copier) copy(ctx context.Context, offset, end int64, write func([]byte) error) error {
	for offset = max(offset, c.log.LocalLogStartOffset()); offset < end; {
		batches, next, err := c.next(ctx, offset, end)
		if err == nil && len(batches) > 0 {
			err = write(batches)
		}
		if err != nil {
			return err
		}
		offset = next
	}
	return nil
}

func (c copier) next(ctx context.Context, offset, end int64) (batches []byte, next int64, err error) {
	failures := []error{fmt.Errorf("%w of offset %d", errNoCopy, offset)}
	for _, read := range c.sources {
		batches, limit, err := read(ctx, offset)
		if err == nil {
			batches, next, err = c.verified(batches, limit, offset, end)
		}
		if err == nil {
			return batches, next, nil
		}
		failures = append(failures, err)
	}
	return nil, 0, errors.Join(failures...)
}

// verified returns the longest prefix of batches that is valid and continues the
// local log at offset. Equal offset and leader epoch prove that a batch is the one the local log had.
func (c copier) verified(batches []byte, limit, offset, end int64) (prefix []byte, next int64, err error) {
	in := batchscan.Input{
		File: bytes.NewReader(batches), Size: int64(len(batches)), FirstOffset: offset, EndOffset: limit,
		Compacted: c.gaps, EpochAt: func(int64) record.LeaderEpoch { return record.NoLeaderEpoch },
	}
	if offset <= c.log.LocalLogStartOffset() {
		in.FirstOffset = c.log.Extent(offset).Segment.BaseOffset() // a log may start inside a batch
	}
	next = offset
	_, err = c.scanner.Scan(in, func(b batchscan.Batch) bool {
		epoch := c.log.EpochForOffset(b.NextOffset - 1)
		incomplete := b.BaseOffset > next || record.Batch(batches[b.Position:]).Count() == 0
		switch {
		case b.Position != int64(len(prefix)), b.NextOffset <= next, incomplete && !c.gaps:
			return false
		case b.BaseOffset >= end:
			next = end
			return false
		case b.NextOffset > end, b.Epoch != epoch && epoch != record.NoLeaderEpoch:
			return false
		}
		prefix, next = batches[:b.EndPosition], b.NextOffset
		return true
	})
	if err == nil && next == offset {
		err = errBadBatches
	}
	return prefix, next, err
}
