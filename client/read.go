package client

// The one way in which commands, waits and the console read the next records of a partition. A response
// without records can mean several things, and a reader that confuses them reports a part as the whole.

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/retry"
	"sluice/protocol/logread"
)

// Outcome says what a read has met at its offset.
type Outcome int8

// The outcomes. After the first two the reader can continue at a later offset.
const (
	// Read means batches. They have no records if those are markers, aborted or compacted away.
	Read Outcome = iota
	// Deleted means that retention or a purge has moved the log's start past the offset.
	Deleted
	// OpenTransaction means that a read of committed records has reached the last stable offset.
	OpenTransaction
	// End means that the leader has no record from the offset up to Chunk.EndOffset. A new leader's end can be
	// lower than the last one's for a moment.
	End
)

// A Chunk is the result of one read.
type Chunk struct {
	Outcome Outcome
	Records []*kgo.Record
	Next    int64 // where to continue; the read's own offset after OpenTransaction and End
	// EndOffset is the high watermark or, for committed records, the last stable offset. It is 0 after Deleted.
	EndOffset int64
	Bytes     int // of the fetched batches
}

// undecodable is the failure of a batch that another fetch would return again.
type undecodable struct{ error }

func (u undecodable) Unwrap() error { return u.error }

var errCutOff = errors.New("the leader returns only a part of a batch")

// ReadNext fetches once from a partition's leader. While the leader downloads the records from tiered storage,
// it fails with logread.ErrOffloaded; AwaitDownload waits for that. An offset beyond the log's end fails with
// OFFSET_OUT_OF_RANGE.
func ReadNext(ctx context.Context, leader kmsg.Requestor, f logread.Fetch) (Chunk, error) {
	p, err := f.Read(ctx, leader)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return skipDeleted(ctx, leader, f)
	}
	if err != nil {
		return Chunk{}, err
	}
	records, next, err := DecodeBatches(f.Options(), p)
	if err != nil {
		return Chunk{}, undecodable{err}
	}
	c := Chunk{Records: records, Next: max(next, f.Offset), EndOffset: p.HighWatermark, Bytes: len(p.RecordBatches)}
	if f.Committed {
		c.EndOffset = p.LastStableOffset
	}
	switch {
	case c.Next > f.Offset:
		c.Outcome = Read
	case f.Offset >= p.HighWatermark:
		c.Outcome = End
	case f.Offset >= c.EndOffset:
		c.Outcome = OpenTransaction
	case c.Bytes > 0:
		return Chunk{}, errCutOff
	default: // either compaction has removed the rest, or the leader is downloading it
		if err := f.CheckEmpty(ctx, leader); err != nil {
			return Chunk{}, err
		}
		c.Outcome = End
	}
	return c, nil
}

func skipDeleted(ctx context.Context, leader kmsg.Requestor, f logread.Fetch) (Chunk, error) {
	start, err := logread.Lookup{Topic: f.Topic, Partition: f.Partition, Timestamp: logread.Earliest}.Offset(ctx, leader)
	if err != nil {
		return Chunk{}, err
	}
	if start <= f.Offset {
		return Chunk{}, kerr.OffsetOutOfRange
	}
	return Chunk{Outcome: Deleted, Next: start}, nil
}

// downloadPause is short, because the leader itself waits for remote.fetch.max.wait.ms in each fetch.
const downloadPause = 100 * time.Millisecond

// AwaitDownload repeats a read while it fails with logread.ErrOffloaded, for at most patience.
func AwaitDownload(ctx context.Context, patience time.Duration, read func() (Chunk, error)) (c Chunk, err error) {
	downloading := func(err error) bool { return errors.Is(err, logread.ErrOffloaded) }
	err = retry.Policy{First: downloadPause, Patience: patience}.Do(ctx, downloading, func() (err error) {
		c, err = read()
		return err
	})
	return c, err
}

// LeaderOf returns the way to a partition's leader, given its topic's metadata.
func LeaderOf(cl *kgo.Client, t *kmsg.MetadataResponseTopic, partition int32) (*kgo.Broker, error) {
	if t.ErrorCode != 0 {
		return nil, kerr.ErrorForCode(t.ErrorCode)
	}
	i := slices.IndexFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == partition })
	if i < 0 || t.Partitions[i].Leader < 0 {
		return nil, kerr.LeaderNotAvailable
	}
	return cl.Broker(int(t.Partitions[i].Leader)), nil
}
