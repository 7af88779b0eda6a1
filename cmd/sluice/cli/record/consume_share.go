package record

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/cli/connect"
)

// maxShareRecords limits the records that one fetch locks.
const maxShareRecords = 500

// consumeShared prints records as a member of a share group, and accepts those it has printed.
func consumeShared(ctx context.Context, out io.Writer, f *connect.Flags, o consumeFlags, topics []string, format func([]byte, *kgo.Record) ([]byte, error)) error {
	if err := checkTopics(ctx, f, topics); err != nil {
		return err
	}
	var refused atomic.Pointer[error]
	c, err := f.Open(ctx, kgo.ShareGroup(o.shareGroup), kgo.ConsumeTopics(topics...), kgo.FetchMaxWait(pollTime),
		kgo.ShareMaxRecords(int32(min(pollMax(o.max, 0), maxShareRecords))), kgo.ShareMaxRecordsStrict(),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				refused.Store(&err)
			}
		}))
	if err != nil {
		return err
	}
	defer c.Close()
	for printed := int64(0); err == nil && ctx.Err() == nil && (o.max == 0 || printed < o.max); {
		fetches := c.PollRecords(ctx, pollMax(o.max, printed))
		err = cmp.Or(printAndAcknowledge(out, fetches.Records(), format), fetchError(c, fetches))
		printed += int64(fetches.NumRecords())
	}
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, io.ErrClosedPipe) {
		err = nil // the reader has enough
	}
	flushing, cancel := c.Bound(context.WithoutCancel(ctx))
	defer cancel()
	ackErr := c.FlushAcks(flushing)
	if last := refused.Load(); last != nil {
		ackErr = *last
	}
	return errors.Join(err, c.Refused("acknowledge records of the share group "+o.shareGroup, ackErr, ""))
}

// checkTopics fails if a topic is missing. A share group would wait for it silently.
func checkTopics(ctx context.Context, f *connect.Flags, topics []string) error {
	c, err := f.Open(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	bounded, cancel := c.Bound(ctx)
	defer cancel()
	_, err = c.Ranges(bounded, false, topics...)
	return err
}

// printAndAcknowledge accepts each record once it is written, and releases the rest after an error.
func printAndAcknowledge(out io.Writer, records []*kgo.Record, format func([]byte, *kgo.Record) ([]byte, error)) (err error) {
	var line []byte
	for i, r := range records {
		if line, err = format(line[:0], r); err == nil {
			_, err = out.Write(line)
		}
		if err != nil {
			for _, unprinted := range records[i:] {
				unprinted.Ack(kgo.AckRelease)
			}
			return fmt.Errorf("cannot print the records: %w", err)
		}
		r.Ack(kgo.AckAccept)
	}
	return nil
}
