package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrNoLetter means that a chosen dead letter does not exist, is another group's, or has already
// been redriven or purged.
var ErrNoLetter = errors.New("no such dead letter")

// Letter is the position of a dead letter in the dead-letter topic, as PeekDead returns it.
type Letter struct {
	Partition int32
	Offset    int64
}

func (l Letter) String() string { return fmt.Sprintf("%d:%d", l.Partition, l.Offset) }

// ParseLetter parses PARTITION:OFFSET.
func ParseLetter(text string) (Letter, error) {
	left, right, _ := strings.Cut(text, ":")
	partition, partitionErr := strconv.ParseUint(left, 10, 31)
	offset, offsetErr := strconv.ParseUint(right, 10, 63)
	if partitionErr != nil || offsetErr != nil {
		return Letter{}, errors.New("want PARTITION:OFFSET")
	}
	return Letter{int32(partition), int64(offset)}, nil
}

// RedriveLetters redrives up to MaxPeek chosen dead letters, each in a transaction that also takes
// it out of the backlog. It moves none if one does not exist. It fences a running Redrive.
func (c *Client) RedriveLetters(ctx context.Context, name string, letters []Letter) (Progress, error) {
	r, err := c.openRedrive(ctx, name, RedriveOptions{})
	if err != nil {
		return Progress{}, err
	}
	defer r.client.kafka.Close()
	letters, err = r.choose(ctx, letters)
	if err != nil {
		return Progress{}, err
	}
	r.done.Remaining = r.count()
	var log cursor
	for _, letter := range letters {
		record, err := r.read(ctx, &log, letter)
		if err == nil {
			err = r.moveLetter(ctx, record)
		}
		if err != nil {
			return r.done, fmt.Errorf("dead letter %s: %w", letter, err)
		}
		r.done = Progress{Moved: r.done.Moved + 1, Remaining: r.count()}
	}
	return r.done, r.conclude(ctx)
}

// PurgeLetters discards up to MaxPeek chosen dead letters, all or none, and returns their number. It
// fences a running Redrive. A letter's record stays in its topic until those before it are gone.
func (c *Client) PurgeLetters(ctx context.Context, name string, letters []Letter) (int64, error) {
	r, err := c.openRedrive(ctx, name, RedriveOptions{})
	if err != nil {
		return 0, err
	}
	defer r.client.kafka.Close()
	letters, err = r.choose(ctx, letters)
	if err != nil {
		return 0, err
	}
	for _, letter := range letters {
		r.settle(letter)
	}
	if err := r.commitFenced(ctx); err != nil {
		return 0, err
	}
	return int64(len(letters)), r.conclude(ctx)
}

// choose sorts letters and drops repeats. It fails unless each is in the backlog and all can be
// settled.
func (b backlog) choose(ctx context.Context, letters []Letter) ([]Letter, error) {
	if len(letters) < 1 || len(letters) > MaxPeek {
		return nil, fmt.Errorf("the number of dead letters must be from 1 to %d", MaxPeek)
	}
	letters = slices.Compact(slices.SortedFunc(slices.Values(letters), func(a, b Letter) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	}))
	trial := b.clone()
	var log cursor
	for _, letter := range letters {
		if _, err := b.read(ctx, &log, letter); err != nil {
			return nil, fmt.Errorf("dead letter %s: %w", letter, err)
		}
		trial.settle(letter)
		if len(trial.settledAhead(letter.Partition)) > MaxSettledRuns {
			return nil, ErrTooScattered
		}
	}
	return letters, nil
}

// read returns a letter of the backlog. It reuses log while the partition stays the same.
func (b backlog) read(ctx context.Context, log *cursor, letter Letter) (*kgo.Record, error) {
	from, exists := b.from[b.topic][letter.Partition]
	if !exists || letter.Offset < from.At || letter.Offset >= b.to[b.topic][letter.Partition].At ||
		b.isSettled(letter.Partition, letter.Offset) {
		return nil, ErrNoLetter
	}
	if log.client == nil || log.partition != letter.Partition {
		*log = cursor{client: b.client, topic: b.topic, partition: letter.Partition}
	}
	record, err := log.seek(ctx, letter.Offset, letter.Offset+1)
	if err == nil && (record == nil || letterHeader(record, "group") != b.queue) {
		return nil, ErrNoLetter
	}
	return record, err
}

// moveLetter redrives one letter. After an error, the backlog in memory is no longer valid.
func (r *redrive) moveLetter(ctx context.Context, letter *kgo.Record) error {
	restored, err := r.restore(ctx, letter)
	if restored == nil {
		return cmp.Or(err, errors.New("it is not a copy, and its original is gone"))
	}
	// A transaction left open would hold up the queue until it times out.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), chunkTimeout)
	defer cancel()
	r.settle(Letter{letter.Partition, letter.Offset})
	r.records = []*kgo.Record{restored}
	err = r.transact(ctx)
	if isRefusal(err) {
		r.compressor.strongly.Store(true)
		err = r.transact(ctx)
	}
	return err
}

// commitFenced commits the progress in a transaction without records, so that it fails rather than
// overwrite the progress of a later run. franz-go does not end such a transaction, nor learn the
// epoch that follows it, so the producer cannot be used for another.
func (r *redrive) commitFenced(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), chunkTimeout)
	defer cancel()
	producer, id := r.client.kafka, redriveID(r.queue)
	producerID, epoch, err := producer.ProducerID(ctx)
	if err != nil {
		return err
	}
	addErr := retryStep(ctx, func() error { return r.addOffsets(ctx) })
	end := kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producerID, ProducerEpoch: epoch, Commit: addErr == nil}
	endErr := retryStep(ctx, func() error {
		ended, err := end.RequestWith(ctx, producer)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(ended.ErrorCode)
	})
	return refusal("commit the offsets of group "+id, cmp.Or(addErr, endErr), nil)
}

// conclude waits until the last transaction's progress is visible, so that the next count agrees,
// and then deletes what it can.
func (r *redrive) conclude(ctx context.Context) error {
	err := retryStep(ctx, func() error {
		_, err := r.client.deadLetters(kadm.RequireStable(ctx), r.queue, r.topic)
		return err
	})
	if err != nil {
		return err
	}
	return r.trim(ctx)
}
