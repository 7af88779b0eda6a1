package queue

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// One dead letter must not hold up the others. When the queue's topic refuses a transaction's
// records, redrive takes these steps in turn:
//
//  1. It halves the transaction, since small records can add up to more than max.message.bytes.
//  2. It compresses a single record as well as it can, since its producer may have done so. The
//     broker allows it twice the limit, which covers the redrive header and a weaker result.
//  3. It moves the letter to the end of the dead-letter topic. The topic's rules must have changed.

// isRefusal reports whether a produce error is about the records, so that a retry would fail too.
func isRefusal(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) || errors.Is(err, kerr.InvalidRecord)
}

var errBlocked = errors.New("`sluice queue purge --letter` deletes such a letter, so that the later ones can move")

// compressor uses a fast codec, or a strong one while strongly is set.
type compressor struct {
	fast, strong kgo.Compressor
	strongly     atomic.Bool
}

func newCompressor() (*compressor, error) {
	const bestLevel = 4 // of klauspost/compress
	fast, fastErr := kgo.DefaultCompressor(kgo.SnappyCompression())
	strong, strongErr := kgo.DefaultCompressor(kgo.ZstdCompression().WithLevel(bestLevel))
	return &compressor{fast: fast, strong: strong}, errors.Join(fastErr, strongErr)
}

// Compress implements kgo.Compressor.
func (c *compressor) Compress(dst *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	if c.strongly.Load() {
		return c.strong.Compress(dst, src, flags...)
	}
	return c.fast.Compress(dst, src, flags...)
}

// retryAlone takes steps 2 and 3 for a pending transaction with one record.
func (r *redrive) retryAlone(ctx context.Context) error {
	r.compressor.strongly.Store(true)
	defer r.compressor.strongly.Store(false)
	cause := r.transact(ctx)
	if !isRefusal(cause) {
		return cause
	}
	// The copy is written before the progress passes the letter, so a failure in between can only
	// duplicate it. It is not part of a transaction, whose marker would count as a dead letter.
	letter := r.lastLetter
	if err := r.requeue(ctx, letter); err != nil {
		return errors.Join(fmt.Errorf("the dead letter at offset %d: %w", letter.Offset, cause), err, errBlocked)
	}
	r.records = nil
	r.refused++
	r.refusal = cause
	return r.commit(ctx)
}

func (r *redrive) requeue(ctx context.Context, letter *kgo.Record) error {
	producer, err := kgo.NewClient(slices.Clone(r.producerOptions)...)
	if err != nil {
		return err
	}
	defer producer.Close()
	again := &kgo.Record{Topic: r.topic, Partition: letter.Partition, Key: letter.Key, Value: letter.Value, Headers: letter.Headers}
	return refusal("move it to the end of "+r.topic, producer.ProduceSync(ctx, again).FirstErr(), nil)
}
