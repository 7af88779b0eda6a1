// Package record implements the produce, consume, copy and perf commands. produce succeeds only when
// every record is acknowledged, and consume commits only records that it has printed. Each command
// runs one loop; state shared with kgo's callbacks is locked or atomic.
package record

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/schema"
)

// consumeFlags holds the flags of consume.
type consumeFlags struct {
	from       string
	untilEnd   bool
	max        int64
	partitions []int
	group      string
	shareGroup string
	layout     string
	filter     string
	committed  bool
	decoding   schema.DecodeFlags
	format     recordFormat
	columns    []string
}

// NewConsumeCommand is `sluice consume`.
func NewConsumeCommand() *cobra.Command {
	var f connect.Flags
	var o consumeFlags
	cmd := &cobra.Command{
		Use:   "consume TOPIC...",
		Short: "Consume records from topics",
		Long: `Consume and print records until Ctrl-C or --max. By default only new records are read.

--until-end stops at the end offsets found at startup, and --from then defaults to beginning. It
exits 0 only if it has reached the end, and 3 after --timeout without progress. A rebalance of the
group counts as progress.

POSITION is:
` + connect.PositionHelp + `

With --group, the command joins a consumer group and commits the offsets of printed records. --from
(beginning or end) applies to partitions without a committed offset.

With --share-group, it is a worker of a share group or queue, and accepts the printed records.
A new share group starts at the end, unless its config share.auto.offset.reset says otherwise.

Each value is printed on one line. -o json prints one JSON object per record, and -o csv one row, in
which an apostrophe comes before what a spreadsheet would run as a formula. --format takes a
layout: %k key, %v value, %t topic, %p partition, %o offset, %d timestamp in ms, %d{go#RFC3339#},
%h{%k=%v } headers, %a{compression}, %K, %V, %H sizes, \t and \n; %v{hex} and %v{base64} for bytes.

--decode prints a key or value as JSON if it names a registered schema or its topic has one attached,
and any other as it is. If the schema is unknown or the data does not match it, the command prints
the bytes, says why, and exits 1 at the end. If the registry fails, it stops before that record.

--filter takes a jq expression on {key, value, headers, partition, offset, timestamp}, as the console
does. --max counts the printed records, and a group also commits those that are filtered out.`,
		Example: `  sluice consume orders
  sluice consume orders --from beginning --until-end
  sluice consume orders --from 15m --format '%p %o %k %v\n'
  sluice consume orders --from -10 --until-end --partition 0 -o json
  sluice consume orders --until-end --decode -o csv --column .value.total > orders.csv
  sluice consume orders --group readers --from beginning --max 100
  sluice consume orders --until-end --decode --filter '.value.total > 100 and .headers.region == "eu"'`,
		Args:              exit.Args(cobra.MinimumNArgs(1)),
		ValidArgsFunction: connect.CompleteTopics(&f),
		RunE:              func(cmd *cobra.Command, topics []string) error { return consume(cmd, &f, o, topics) },
	}
	flags := cmd.Flags()
	flags.StringVar(&o.from, "from", "", "start at `POSITION`")
	flags.BoolVarP(&o.untilEnd, "until-end", "e", false, "stop at the end offsets found at startup")
	flags.Int64VarP(&o.max, "max", "n", 0, "stop after `N` records; 0 is no limit")
	flags.IntSliceVarP(&o.partitions, "partition", "p", nil, "read only partition `N`; or several with commas")
	flags.StringVarP(&o.group, "group", "g", "", "read as a member of this consumer `GROUP`, and commit")
	flags.StringVar(&o.shareGroup, "share-group", "", "read as a member of this share `GROUP`, and accept what is printed")
	flags.StringVarP(&o.layout, "format", "f", "", "print each record with `LAYOUT`")
	flags.BoolVar(&o.committed, "read-committed", false, "skip records of aborted and open transactions")
	flags.StringVar(&o.filter, "filter", "", "print only the records for which the jq `EXPRESSION` is true")
	flags.StringArrayVar(&o.columns, "column", nil, "with -o csv, add a column with the value of the jq `EXPRESSION`; may be given several times")
	o.format.add(cmd)
	f.Add(cmd)
	o.decoding.Add(cmd)
	return cmd
}

// position is where to start.
func (o consumeFlags) position() (connect.Position, error) {
	if o.from == "" {
		if o.untilEnd {
			return connect.Beginning, nil
		}
		return connect.End, nil
	}
	return connect.ParsePosition(o.from, time.Now())
}

func (o consumeFlags) check(position connect.Position) error {
	switch {
	case o.max < 0:
		return exit.Usagef("--max %d: want 0 or more", o.max)
	case o.layout != "" && o.format != formatText:
		return exit.Usagef("--format cannot be combined with -o %s", o.format)
	case len(o.columns) > 0 && o.format != formatCSV:
		return exit.Usagef("--column needs -o csv")
	case o.shareGroup != "" && (o.group != "" || o.from != "" || o.untilEnd || o.committed || len(o.partitions) > 0):
		return exit.Usagef("--share-group excludes --group, --partition, --until-end, --from and --read-committed; " +
			"for the last two, set the group's share.auto.offset.reset and share.isolation.level")
	case o.shareGroup != "" && o.filter != "":
		return exit.Usagef("--filter cannot be combined with --share-group, which would accept records unseen")
	case o.group != "" && len(o.partitions) > 0:
		return exit.Usagef("--partition cannot be combined with --group: the group assigns partitions")
	case o.group != "" && !position.IsBeginning() && !position.IsEnd():
		return exit.Usagef("with --group, --from is beginning or end; `sluice group reset` moves a group elsewhere")
	}
	return nil
}

func consume(cmd *cobra.Command, f *connect.Flags, o consumeFlags, topics []string) error {
	position, err := o.position()
	if err != nil {
		return err
	}
	if err := o.check(position); err != nil {
		return err
	}
	p, err := newPrinter(cmd, f, o)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	signal.Ignore(syscall.SIGPIPE) // a write error lets the consumer leave its group
	if o.shareGroup != "" {
		return p.finish(cmd.OutOrStdout(), consumeShared(ctx, cmd.OutOrStdout(), f, o, topics, p))
	}
	remaining := &remaining{}
	options := []kgo.Opt{kgo.KeepControlRecords(), kgo.FetchMaxWait(time.Second)}
	if o.committed {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if o.group != "" {
		start := kgo.NewOffset().AtEnd()
		if position.IsBeginning() {
			start = kgo.NewOffset().AtStart()
		}
		options = append(options, kgo.ConsumerGroup(o.group), kgo.ConsumeTopics(topics...), kgo.ConsumeStartOffset(start), kgo.ConsumeResetOffset(start),
			kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll(),
			kgo.OnPartitionsAssigned(remaining.assigned), kgo.AdjustFetchOffsetsFn(remaining.starting), kgo.OnPartitionsLost(remaining.revoked),
			kgo.OnPartitionsRevoked(func(ctx context.Context, cl *kgo.Client, partitions map[string][]int32) {
				if err := cl.CommitMarkedOffsets(ctx); err != nil && !errors.Is(err, kerr.UnknownTopicID) && !errors.Is(err, kerr.UnknownTopicOrPartition) { // the group reads those records again
					fmt.Fprintln(cmd.ErrOrStderr(), "sluice: cannot commit offsets of revoked partitions:", err) //nolint:errcheck // a warning
				}
				remaining.revoked(ctx, cl, partitions)
			}))
	}
	c, err := openConsumer(ctx, f, o, topics, position, remaining, options)
	if err != nil {
		return err
	}
	defer c.CloseAllowingRebalance()
	topicsRead, err := identify(ctx, c, topics)
	if err != nil {
		return err
	}
	err = consumeLoop(ctx, cmd, c, o, remaining, topicsRead, p)
	if err != nil {
		if gone := topicsRead.gone(ctx, c); gone != nil { // a deleted topic is the root cause
			return gone
		}
	}
	return p.finish(cmd.OutOrStdout(), adviseOnGroupType(ctx, c, o.group, err))
}

// openConsumer connects, finds out where the partitions start and end, and starts to fetch.
func openConsumer(ctx context.Context, f *connect.Flags, o consumeFlags, topics []string, position connect.Position, remaining *remaining, options []kgo.Opt) (*connect.Client, error) {
	// Use a separate client for offsets: the consumer fetches or joins as soon as it is created.
	asking, err := f.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer asking.Close()
	bounded, cancel := asking.Bound(ctx)
	defer cancel()
	ranges, err := asking.Ranges(bounded, o.committed, topics...)
	if err != nil {
		return nil, err
	}
	if err := keepPartitions(ranges, o.partitions); err != nil {
		return nil, err
	}
	offsets, err := asking.Resolve(bounded, position, ranges)
	if err != nil {
		return nil, err
	}
	remaining.start(ranges, offsets, o.untilEnd, o.group != "")
	if o.group != "" {
		return f.Open(ctx, options...)
	}
	assigned := map[string]map[int32]kgo.Offset{}
	for topic, partitions := range offsets {
		assigned[topic] = map[int32]kgo.Offset{}
		for partition, at := range partitions {
			assigned[topic][partition] = kgo.NewOffset().At(at)
		}
	}
	return f.Open(ctx, append(options, kgo.ConsumePartitions(assigned))...)
}

// keepPartitions removes the partitions that are not listed in only.
func keepPartitions(ranges map[string]map[int32]connect.Range, only []int) error {
	if len(only) == 0 {
		return nil
	}
	for topic, partitions := range ranges {
		kept := map[int32]connect.Range{}
		for _, partition := range only {
			r, ok := partitions[int32(partition)]
			if !ok || partition != int(int32(partition)) {
				return exit.With(exit.NotFound, fmt.Errorf("the topic %s has no partition %d, only 0 to %d", topic, partition, len(partitions)-1))
			}
			kept[int32(partition)] = r
		}
		ranges[topic] = kept
	}
	return nil
}

// pollTime limits one poll, so that the stop conditions are checked regularly.
const pollTime = 200 * time.Millisecond

// warnAfter is the delay before warning about an unreachable broker.
const warnAfter = 3 * time.Second

// consumeLoop prints records until there is a reason to stop.
func consumeLoop(ctx context.Context, cmd *cobra.Command, c *connect.Client, o consumeFlags, remaining *remaining, topicsRead *identity, p *printer) error {
	out, shown := cmd.OutOrStdout(), newProgress(cmd.ErrOrStderr(), cmd.OutOrStdout())
	defer shown.clear()
	var printed int64
	var buffer []byte
	lastHeard, warned := time.Now(), false
	end := &endWatch{client: c, remaining: remaining, topics: topicsRead.names(), group: o.group, committed: o.committed}
	end.progressed()
	pollLimit := o.max
	if o.filter != "" {
		pollLimit = 0 // the filter may drop any number of records, and the loop itself stops at --max
	}
	var incomplete error
	for incomplete == nil && !remaining.done() && (o.max == 0 || printed < o.max) {
		if ctx.Err() != nil {
			if o.untilEnd {
				incomplete = remaining.incomplete(errors.New("interrupted"))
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
			fmt.Fprintln(cmd.ErrOrStderr(), "sluice: still trying:", problem) //nolint:errcheck // a warning
		}
		buffer = buffer[:0]
		var marks []*kgo.Record
		for records := fetches.RecordIter(); !records.Done(); {
			r := records.Next()
			if wanted := remaining.read(r); !wanted || o.max > 0 && printed == o.max {
				continue
			}
			if !r.Attrs.IsControl() {
				var added bool
				var err error
				buffer, added, err = p.append(ctx, buffer, r)
				if err != nil {
					incomplete = err // the records before this one are still printed and committed
					break
				}
				if added {
					printed++
					shown.add(1, recordBytes(r.Key, r.Value))
				}
			}
			marks = append(marks, r) // transaction markers too, or the group would keep a lag of one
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
		c.AllowRebalance()
		if len(marks) > 0 {
			end.progressed() // after the write: a slow reader of the output is not a stall
		} else if o.untilEnd && incomplete == nil {
			incomplete = end.idle(ctx)
		}
	}
	return errors.Join(incomplete, commitPrinted(ctx, c, o.group))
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
		case errors.Is(e.Err, context.DeadlineExceeded), errors.Is(e.Err, context.Canceled), kerr.IsRetriable(e.Err):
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
