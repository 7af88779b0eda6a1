package record

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
)

// maxShareRecords limits the records that one fetch locks.
const maxShareRecords = 500

// consumeShared prints records as a member of a share group, and accepts those it has printed.
func consumeShared(ctx context.Context, out io.Writer, f *connect.Flags, o consumeFlags, topics []string, p *printer) error {
	if err := checkShared(ctx, f, o.shareGroup, topics); err != nil {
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
	ctx, stop := o.limitWait(ctx)
	defer stop()
	var printed int64
	for err == nil && ctx.Err() == nil && (o.max == 0 || printed < o.max) {
		fetches := c.PollRecords(ctx, pollMax(o.max, printed))
		err = cmp.Or(printAndAcknowledge(ctx, out, fetches.Records(), p), fetchError(c, fetches))
		printed += int64(fetches.NumRecords())
	}
	if err == nil {
		err = o.stoppedEarly(ctx, printed)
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

// checkShared fails if a topic is missing or the group is of another type. In both cases the share
// consumer would wait silently.
func checkShared(ctx context.Context, f *connect.Flags, group string, topics []string) error {
	c, err := f.Open(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	bounded, cancel := c.Bound(ctx)
	defer cancel()
	_, err = c.Ranges(bounded, false, topics...)
	if err != nil {
		return err
	}
	if listed, share := lookUpGroup(bounded, c, group); listed && !share {
		return fmt.Errorf("the group %s is not a share group: use --group, or another name", group)
	}
	return nil
}

// lookUpGroup serves only for advice, so a group that cannot be listed counts as absent.
func lookUpGroup(ctx context.Context, c *connect.Client, group string) (listed, share bool) {
	groups, _ := c.Admin.ListGroups(ctx)
	g, listed := groups[group]
	return listed, g.GroupType == "share"
}

// adviseOnGroupType replaces the error of a consumer that has tried to join a share group.
func adviseOnGroupType(ctx context.Context, c *connect.Client, group string, err error) error {
	if !errors.Is(err, kerr.InconsistentGroupProtocol) {
		return err
	}
	bounded, cancel := c.Bound(ctx)
	defer cancel()
	if _, share := lookUpGroup(bounded, c, group); share {
		return fmt.Errorf("the group %s is a share group: use --share-group", group)
	}
	return err
}

// printAndAcknowledge accepts each record once it is written, and releases the rest after an error.
func printAndAcknowledge(ctx context.Context, out io.Writer, records []*kgo.Record, p *printer) (err error) {
	var line []byte
	for i, r := range records {
		var result outcome
		line, result, err = p.append(ctx, line[:0], r)
		if err == nil && result.failed { // going on would use up its deliveries at once
			err = errors.New("one cannot be decoded, and is released")
		}
		if err == nil {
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
