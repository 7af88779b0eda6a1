package record

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/protocol/topicpartition"
)

// pollTime limits one poll, so that the stop conditions are checked regularly.
const pollTime = 200 * time.Millisecond

// warnAfter is the delay before warning about an unreachable broker.
const warnAfter = 3 * time.Second

// consumeLoop prints records until there is a reason to stop.
func consumeLoop(ctx context.Context, cmd *cobra.Command, out io.Writer, c *connect.Client, o consumeFlags, remaining *remaining, topicsRead *identity, p *printer) error {
	shown := newProgress(cmd.ErrOrStderr(), cmd.OutOrStdout())
	defer shown.clear()
	ctx, cancel := o.limitWait(ctx)
	defer cancel()
	var printed int64
	uncommitted := map[topicpartition.Name]bool{} // the partitions with a record on which a step has failed
	var buffer []byte
	lastHeard, warned := time.Now(), false
	end := &endWatch{client: c, remaining: remaining, topics: topicsRead.names(), group: o.group, committed: !o.uncommitted}
	end.progressed()
	held := make(chan string, 1)
	if !o.uncommitted {
		go reportOpenTransaction(ctx, c, remaining, held)
	}
	pollLimit := o.max
	if o.filter != "" {
		pollLimit = 0 // the filter may drop any number of records, and the loop itself stops at --max
	}
	var incomplete error
	for incomplete == nil && !remaining.done() && (o.max == 0 || printed < o.max) {
		if ctx.Err() != nil {
			incomplete = o.stoppedEarly(ctx, printed)
			if o.untilEnd {
				incomplete = remaining.incomplete(cmp.Or(incomplete, errors.New("interrupted")))
			}
			break
		}
		polling, cancel := context.WithTimeout(ctx, pollTime)
		fetches := c.PollRecords(polling, pollMax(pollLimit, printed))
		cancel()
		// The intact records before a corrupt batch arrive with its error. Print them first.
		incomplete = fetchError(c, fetches)
		if incomplete != nil && fetches.NumRecords() == 0 {
			c.AllowRebalance()
			return incomplete
		}
		if err := topicsRead.watch(ctx, c); err != nil {
			c.AllowRebalance()
			return err
		}
		if fetches.NumRecords() > 0 || remaining.joining() { // a rebalance may wait for crashed members
			lastHeard, warned = time.Now(), false
		} else if problem := c.Unreachable(); problem != "" && !warned && time.Since(lastHeard) > warnAfter {
			warned = true
			fmt.Fprintln(cmd.ErrOrStderr(), "sluice: still trying:", output.CleanLines(fmt.Sprint(problem))) //nolint:errcheck // a warning
		}
		if len(held) > 0 {
			shown.clear()
			warn(cmd.ErrOrStderr(), <-held)
		}
		buffer = buffer[:0]
		var marks []*kgo.Record
		progressed, ended := false, map[topicpartition.Name]bool{}
		starts := logStarts(fetches)
		for records := fetches.RecordIter(); !records.Done(); {
			r := records.Next()
			at := topicpartition.Of(r.Topic, r.Partition)
			remaining.deletedBefore(at, min(starts[at], r.Offset))
			if wanted := remaining.read(r); !wanted {
				if o.group == "" { // a group may assign the partition again, from an earlier offset
					ended[at] = true
				}
				continue
			}
			if o.max > 0 && printed == o.max {
				continue
			}
			progressed = true
			if !r.Attrs.IsControl() {
				var result outcome
				var err error
				buffer, result, err = p.append(ctx, buffer, r)
				if err != nil {
					incomplete = err // the records before this one are still printed and committed
					break
				}
				if result.failed && !uncommitted[at] {
					uncommitted[at] = true
					// Commit up to the record: a group without an offset might start at the end next time.
					marks = append(marks, &kgo.Record{Topic: r.Topic, Partition: r.Partition, LeaderEpoch: r.LeaderEpoch, Offset: r.Offset - 1})
				}
				if result.printed {
					printed++
					shown.add(1, recordBytes(r.Key, r.Value))
				}
			}
			if !uncommitted[at] { // a later offset would commit the failed record too
				marks = append(marks, r) // transaction markers too, or the group would keep a lag of one
			}
			if len(buffer) > maxBufferedOutput {
				if _, err := out.Write(buffer); err != nil {
					return writeError(err)
				}
				buffer = buffer[:0]
			}
		}
		if _, err := out.Write(buffer); err != nil {
			return writeError(err)
		}
		c.MarkCommitRecords(marks...)
		for at := range ended { // far more may follow --to
			c.PauseFetchPartitions(map[string][]int32{at.Topic: {at.Partition}})
		}
		c.AllowRebalance()
		if progressed {
			end.progressed() // after the write: a slow reader of the output is not a stall
		} else if o.untilEnd && incomplete == nil {
			incomplete = end.idle(ctx)
		}
	}
	return errors.Join(incomplete, remaining.missed(), commitPrinted(ctx, c, o.group))
}

// logStarts returns the log start offsets that the leaders have sent with the records.
func logStarts(fetches kgo.Fetches) map[topicpartition.Name]int64 {
	starts := map[topicpartition.Name]int64{}
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		at := topicpartition.Of(p.Topic, p.Partition)
		starts[at] = max(starts[at], p.LogStartOffset)
	})
	return starts
}

var errMaxWait = errors.New("--max-wait has passed")

// limitWait returns the context of the reading.
func (o consumeFlags) limitWait(ctx context.Context) (context.Context, context.CancelFunc) {
	if o.maxWait == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, o.maxWait, errMaxWait)
}

// stoppedEarly returns an error if --max-wait has ended a command that was to print more.
func (o consumeFlags) stoppedEarly(ctx context.Context, printed int64) error {
	switch {
	case !errors.Is(context.Cause(ctx), errMaxWait):
		return nil
	case printed < o.max:
		return fmt.Errorf("%w with %d of %s", errMaxWait, printed, recordCount(int(o.max)))
	case o.untilEnd:
		return errMaxWait
	}
	return nil
}

// maxBufferedOutput is the size at which output is written within a poll. Decoded records can be far
// larger than the fetch that brought them.
const maxBufferedOutput = 4 << 20

// writeError explains a failed write of records. It is nil if the reader, such as head, has exited.
func writeError(err error) error {
	if errors.Is(err, syscall.EPIPE) || errors.Is(err, io.ErrClosedPipe) {
		return nil
	}
	return fmt.Errorf("cannot print the records: %w", err)
}

// commitPrinted commits the offsets of the printed records, if there is a group.
func commitPrinted(ctx context.Context, c *connect.Client, group string) error {
	if group == "" {
		return nil
	}
	committing, cancel := c.Bound(context.WithoutCancel(ctx))
	defer cancel()
	if err := c.CommitMarkedOffsets(committing); err != nil {
		return c.Refused("commit the offsets of the group "+group, err, "")
	}
	return nil
}

// pollMax limits the records of one poll, so that none is marked as consumed without being printed.
func pollMax(limit, printed int64) int {
	const most = 10_000
	if limit == 0 {
		return most
	}
	return int(min(limit-printed, most))
}

// fetchError returns the first fatal fetch error. Poll timeouts and transient errors are ignored.
func fetchError(c *connect.Client, fetches kgo.Fetches) error {
	for _, e := range fetches.Errors() {
		switch {
		case errors.Is(e.Err, context.DeadlineExceeded), errors.Is(e.Err, context.Canceled), kerr.IsRetriable(e.Err), joinsAgain(e.Err):
		case errors.Is(e.Err, kgo.ErrClientClosed):
			return e.Err
		case e.Topic == "":
			return c.Explain(e.Err)
		default:
			return adviseOnDamage(c.Refused(fmt.Sprintf("read %s, partition %d", e.Topic, e.Partition), e.Err, ""))
		}
	}
	return nil
}

// joinsAgain reports whether a group's session has ended as it does when its coordinator restarts. kgo
// then joins again, unlike after a refusal such as that of an ACL, which would only repeat.
func joinsAgain(err error) bool {
	if !errors.As(err, new(*kgo.ErrGroupSession)) {
		return false
	}
	disconnected := errors.As(err, new(net.Error)) || errors.As(err, new(*kgo.ErrFirstReadEOF)) || kgo.IsRetryableBrokerErr(err)
	return disconnected || errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration)
}

// adviseOnDamage adds the next step to an error that indicates a corrupt batch. franz-go has no
// error value for a CRC mismatch, so that case is matched by its text.
func adviseOnDamage(err error) error {
	if errors.Is(err, kerr.CorruptMessage) || strings.Contains(err.Error(), "calculated crc") {
		return fmt.Errorf("%w; a stored batch is damaged: `sluice doctor` says if it is in tiered storage, and otherwise see `sluice repair --help`", err)
	}
	if errors.Is(err, kerr.KafkaStorageError) {
		return fmt.Errorf("%w; `sluice doctor` says whether a disk or tiered storage has failed", err)
	}
	return err
}
