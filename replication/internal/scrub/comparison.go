package scrub

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/replication/internal/compare"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/compact"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// Compactable is the part of a Replica that takes part in comparisons.
type Compactable interface {
	compact.Replicas
	// Broker is the broker that holds the replica.
	Broker() metadata.BrokerID
	HighWatermark() int64
	// CompactedTo returns the offset from which the log has all of its records.
	CompactedTo() int64
	// Assignment lists the brokers to which the metadata gives a replica of the partition.
	Assignment() []metadata.BrokerID
	// ComparesWith lists the other members of the ISR, beginning with the one that follows this broker. It
	// is empty while this replica is not a member. due is false unless the topic is compacted and replicated.
	ComparesWith() (peers []metadata.BrokerID, due bool)
}

// comparison compares a local replica with a peer's, page by page.
type comparison struct {
	scrubber *Scrubber
	replica  Replica
	peer     metadata.BrokerID
	core     *compare.Comparison
	bytes    int64 // read since the caller last reset it
}

// newComparison begins at an offset, or where both logs start. Retention moves each log's start on its own.
func (s *Scrubber) newComparison(ctx context.Context, r Replica, peer metadata.BrokerID, offset int64) (*comparison, error) {
	peerStart, err := s.logStartOffset(ctx, peer, r)
	if err != nil {
		return nil, fmt.Errorf("broker %d: %w", peer, err)
	}
	return &comparison{scrubber: s, replica: r, peer: peer, core: compare.New(max(offset, peerStart, r.Log().LogStartOffset()))}, nil
}

// step reads one page, and reports whether the comparison is complete.
func (c *comparison) step(ctx context.Context) (done bool, err error) {
	side, offset, more := c.core.Next()
	if !more {
		return true, nil
	}
	page, err := c.read(ctx, side, offset)
	if err != nil {
		return false, err
	}
	return false, c.core.Add(side, page)
}

// holds reads both replicas again, and reports whether they still have a difference.
func (c *comparison) holds(ctx context.Context, d compare.Difference) (bool, error) {
	other, otherErr := c.read(ctx, d.Side.Other(), d.Offset)
	own, ownErr := c.read(ctx, d.Side, d.Offset)
	err := errors.Join(otherErr, ownErr)
	if errors.Is(err, kerr.OffsetOutOfRange) || errors.As(err, new(*partlog.OffsetOutOfRange)) {
		return false, nil // retention has deleted the offset, or the replica is being replaced
	}
	if err != nil {
		return false, err
	}
	return d.Holds(own, other)
}

func (c *comparison) read(ctx context.Context, side compare.Side, offset int64) (page compare.Page, err error) {
	defer func() { c.bytes += int64(len(page.Batches)) }()
	if side == compare.Local {
		return readCommitted(c.replica, offset)
	}
	p, err := c.scrubber.fetch(ctx, c.peer, c.replica, offset, partition.ReadCommitted)
	if err := errors.Join(err, kerr.ErrorForCode(p.ErrorCode)); err != nil {
		return compare.Page{}, fmt.Errorf("broker %d: %w", c.peer, err)
	}
	return pageOf(p), nil
}

func pageOf(p kmsg.FetchResponseTopicPartition) compare.Page {
	page := newPage(p.LogStartOffset, p.LastStableOffset, p.HighWatermark)
	page.Batches = p.RecordBatches
	for _, t := range p.AbortedTransactions {
		id := record.ProducerID(t.ProducerID)
		page.Aborted[id] = append(page.Aborted[id], t.FirstOffset)
	}
	return page
}

func newPage(logStartOffset, lastStableOffset, highWatermark int64) compare.Page {
	return compare.Page{
		Aborted: map[record.ProducerID][]int64{}, LogStartOffset: logStartOffset, LastStableOffset: lastStableOffset, HighWatermark: highWatermark,
	}
}

// readCommitted reads a page of the local log.
func readCommitted(r Replica, offset int64) (compare.Page, error) {
	log, highWatermark := r.Log(), r.HighWatermark()
	page := newPage(log.LogStartOffset(), log.LastStableOffset(highWatermark), highWatermark)
	slice, err := log.Read(offset, fetchBytes, true, page.LastStableOffset)
	if err != nil || slice.Bytes == 0 {
		return page, err
	}
	defer slice.Close()
	page.Batches = make([]byte, slice.Bytes)
	if err := vfs.ReadFull(slice.File, page.Batches, slice.Position); err != nil {
		return page, err
	}
	end, err := slice.UpperBound()
	if err != nil {
		return page, err
	}
	aborted, err := log.AbortedTransactions(offset, end)
	for _, t := range aborted {
		page.Aborted[t.ProducerID] = append(page.Aborted[t.ProducerID], t.FirstOffset)
	}
	return page, err
}

func (s *Scrubber) logStartOffset(ctx context.Context, of metadata.BrokerID, r Replica) (int64, error) {
	const earliestTimestamp = -2
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = r.Index(), earliestTimestamp
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = debuggingReplicaID
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: r.Topic(), Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	response, err := s.options.Request(ctx, of, request)
	if err != nil {
		return 0, err
	}
	listed := response.(*kmsg.ListOffsetsResponse)
	if len(listed.Topics) != 1 || len(listed.Topics[0].Partitions) != 1 {
		return 0, errors.New("the ListOffsets response lacks the partition")
	}
	return listed.Topics[0].Partitions[0].Offset, kerr.ErrorForCode(listed.Topics[0].Partitions[0].ErrorCode)
}
