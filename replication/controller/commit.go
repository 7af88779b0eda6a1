package controller

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/assert"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// commit runs tasks in order and appends their records in as few batches as possible, sharing an
// fsync. Tasks complete once committed and published. It returns log errors; each task holds its
// own error.
func (c *Controller) commit(group []*task) error {
	c.core.Tick(c.options.MonotonicMs())
	if err := c.advance(); err != nil { // a node that was paused may lose leadership here
		return err
	}
	for len(group) > 0 {
		if c.active == nil {
			refuse(group, c.refusal())
			return nil
		}
		var err error
		group, err = c.commitSome(group)
		if err != nil {
			return err
		}
	}
	return nil
}

func refuse(group []*task, err error) {
	for _, t := range group {
		t.response, t.err = nil, err
		t.finish()
	}
}

// commitSome appends as many tasks as fit one batch, and returns the rest.
func (c *Controller) commitSome(group []*task) (rest []*task, err error) {
	nowMs := c.options.MonotonicMs()
	batch := newBatchBuilder(c.options.NowMs())
	n, last := 0, false
	kraftVersion := int16(0)
	for n < len(group) && !last && batch.bytes < maxGroupBytes {
		t := group[n]
		result, err := c.machine.Plan(t.op, nowMs)
		if err != nil {
			t.err = err
			n++
			continue
		}
		values := encodeValues(result.Records, c.machine.MetadataVersion())
		switch {
		case batch.fits(values):
			batch.add(values)
		case batch.count > 0:
			last = true // it gets the next batch to itself
			continue
		case result.Splittable:
			last = true
			batch, err = c.appendSplit(batch, values)
			if err != nil {
				return nil, err
			}
		default:
			t.err = errTooLarge
			n++
			continue
		}
		c.machine.Accept(result)
		if result.Rivalled != nil && c.options.ProbeAfterMs > 0 {
			c.probeBroker(*result.Rivalled)
		}
		if kraftVersion = result.KRaftVersion; kraftVersion > 0 {
			last = true
		}
		t.response = result.Response
		n++
	}
	if batch.count > 0 {
		if err := c.propose(batch); err != nil {
			return nil, err
		}
	}
	assert.That(c.machine.NextOffset() == c.core.EndOffset(), "next offset %d, log end offset %d", c.machine.NextOffset(), c.core.EndOffset())
	c.active.await(c, group[:n])
	if kraftVersion > 0 {
		if err := c.core.UpgradeKRaftVersion(kraftVersion, false); err != nil {
			return nil, fmt.Errorf("upgrade kraft.version to %d after validation: %w", kraftVersion, err)
		}
	}
	return group[n:], c.advance()
}

// errTooLarge refuses an operation that no batch can hold, as Kafka's controller does.
var errTooLarge = &metadata.Error{Code: kerr.PolicyViolation.Code, Message: "Unable to perform excessively large batch operation."}

// appendSplit proposes all but the last part of values and returns the batch with that part. It
// does not sync.
func (c *Controller) appendSplit(batch *batchBuilder, values [][]byte) (*batchBuilder, error) {
	for len(values) > 0 {
		n := 0
		for n < len(values) && n < maxBatchRecords && batch.fits(values[n:n+1]) {
			batch.add(values[n : n+1])
			n++
		}
		assert.That(n > 0, "a record of %d bytes does not fit a batch", len(values[0]))
		if values = values[n:]; len(values) > 0 {
			if err := c.propose(batch); err != nil {
				return nil, err
			}
			batch = newBatchBuilder(batch.timestampMs)
		}
	}
	return batch, nil
}

func (c *Controller) propose(batch *batchBuilder) error {
	if _, err := c.core.Propose(c.core.Epoch(), int64(batch.count), batch); err != nil {
		return fmt.Errorf("%w: %w", ErrNotController, err)
	}
	c.lastAppend, c.active.timestampMs = c.options.MonotonicMs(), batch.timestampMs
	return nil
}

// noOp appends a NoOpRecord, so that followers see the log advance.
func noOp(*metadata.Machine, int64) (metadata.Result, error) {
	return metadata.Result{Records: []logrecord.ClusterRecord{&logrecord.NoOpRecord{}}}, nil
}

// nextNoOpMs returns when the next NoOpRecord is due: never if the log has no followers.
func (c *Controller) nextNoOpMs() int64 {
	if c.options.Timing.MaxIdleIntervalMs <= 0 || !c.core.Followed() {
		return math.MaxInt64
	}
	return c.lastAppend + c.options.Timing.MaxIdleIntervalMs
}

// A batchBuilder collects the records of several operations into one batch.
type batchBuilder struct {
	builder     *record.Builder
	timestampMs int64
	count       int
	bytes       int // upper bound on the records' encoded size
}

func newBatchBuilder(timestampMs int64) *batchBuilder {
	return &batchBuilder{builder: record.NewBuilder(record.Unattributed()), timestampMs: timestampMs}
}

// recordOverhead is an upper bound on a record's size excluding its value.
const recordOverhead = 24

func encodeValues(records []logrecord.ClusterRecord, metadataVersion int16) [][]byte {
	values := make([][]byte, len(records))
	for i, r := range records {
		values[i] = logrecord.AppendCluster(nil, r, metadata.RecordVersion(metadataVersion, r))
	}
	return values
}

// fits reports whether the batch has room for all the values.
func (b *batchBuilder) fits(values [][]byte) bool {
	bytes := b.bytes
	for _, v := range values {
		bytes += len(v) + recordOverhead
	}
	return bytes <= maxBatchBytes-record.HeaderBytes && b.count+len(values) <= maxBatchRecords
}

func (b *batchBuilder) add(values [][]byte) {
	for _, v := range values {
		b.builder.Add(record.Record{TimestampMs: b.timestampMs, Value: v})
		b.bytes += len(v) + recordOverhead
	}
	b.count += len(values)
}
