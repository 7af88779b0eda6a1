// Package record implements the produce, consume, copy and perf commands. produce succeeds only when
// every record is acknowledged, and consume commits no record that it has yet to print. Each command
// runs one loop; state shared with kgo's callbacks is locked or atomic.
package record

import (
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/pipeline"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/schema"
	"sluice/internal/memory"
)

// consumeFlags holds the flags of consume.
type consumeFlags struct {
	from, to                   string
	maxWait                    time.Duration
	tail                       int
	latest, regex, spreadsheet bool
	untilEnd                   bool
	max                        int64
	partitions                 []int
	group                      string
	shareGroup                 string
	layout                     string
	jsonValues                 bool
	filter, contains           string
	committed, uncommitted     bool
	decoding                   schema.DecodeFlags
	format                     recordFormat
	columns                    []string
}

// NewConsumeCommand is `sluice consume`.
func NewConsumeCommand() *cobra.Command {
	var f connect.Flags
	var o consumeFlags
	cmd := &cobra.Command{
		Use:   "consume TOPIC...",
		Short: "Consume records from topics",
		Long: `Consume and print records until Ctrl-C, --max or --max-wait. By default only new records are read.

--until-end stops at the end offsets found at startup, and --from then defaults to beginning. It
exits 0 only if it has reached the end, and 3 after --timeout without progress. A rebalance of the
group counts as progress. --to, --tail and --latest imply --until-end. After --max-wait, the command
exits 1 if it has not reached the end or the --max that it was given.

Only committed records are printed, unless you give --read-uncommitted. The command waits for an open
transaction, and says so. With --read-committed, a partition's end is before its open transactions.

--tail prints the last records of all partitions together, by timestamp. --latest prints the latest
record of each key, unless that is a tombstone, and --filter then sees only those.

POSITION is:
` + connect.PositionHelp + `

With --group, the command joins a consumer group and commits the offsets of printed records. --from
(beginning or end) applies to partitions without a committed offset; the end is committed at once.

With --share-group, it is a worker of a share group or queue, and accepts the printed records, also
those that a pipe to head discards: use --max, or "sluice queue peek". A new share group starts at
the end, unless its config share.auto.offset.reset says otherwise.

Each value is followed by a line break. A terminal shows control characters as U+FFFD; a file or a
pipe gets the exact bytes. -o json prints one JSON object per record, and -o csv one row, in
which an apostrophe comes before what a spreadsheet would run as a formula. --format takes a
layout: %k key, %v value, %t topic, %p partition, %o offset, %d timestamp in ms, %d{go#RFC3339#},
%h{%k=%v } headers, %a{compression}, %K, %V, %H sizes, \t and \n; %v{hex} and %v{base64} for bytes.

--decode prints a key or value as JSON if it names a registered schema or its topic has one attached,
and any other as it is. If the schema is unknown or the data does not match it, the command prints
the bytes, says why, and exits 1 at the end. If the registry fails, it stops before that record.

--filter takes a jq expression on {key, value, headers, partition, offset, timestamp}, as the console
does. --max counts the printed records, and a group also commits those that are filtered out. A
missing field is null. A record on which the filter fails, as on a field of the wrong type, is
skipped, and the command exits 1 at the end. A group commits nothing from such a record on in its
partition, nor from one that cannot be decoded.`,
		Example: `  sluice consume orders
  sluice consume orders --from beginning --until-end
  sluice consume orders --from 15m --format '%p %o %k %v\n'
  sluice consume orders --from 2h --to 1h --partition 0 -o json
  sluice consume 'orders-.*' --regex --tail 10
  sluice consume prices --latest --format '%k %v\n'
  sluice consume replies --max 1 --max-wait 10s
  sluice consume orders --until-end --decode -o csv --column .value.total > orders.csv
  sluice consume orders --group readers --from beginning --max 100
  sluice consume orders --until-end --decode --filter '.value.total > 100 and .headers.region == "eu"'`,
		Args:              exit.Args(cobra.MinimumNArgs(1)),
		ValidArgsFunction: connect.CompleteTopics(&f),
		RunE:              func(cmd *cobra.Command, topics []string) error { return consume(cmd, &f, o, topics) },
	}
	flags := cmd.Flags()
	flags.StringVar(&o.from, "from", "", "start at `POSITION`")
	flags.StringVar(&o.to, "to", "", "stop before `POSITION`")
	flags.DurationVar(&o.maxWait, "max-wait", 0, "stop after reading for `TIME`")
	flags.IntVar(&o.tail, "tail", 0, "print only the last `N` records of all partitions together")
	flags.BoolVar(&o.latest, "latest", false, "print only the latest record of each key")
	flags.BoolVar(&o.regex, "regex", false, "each TOPIC is a regular expression for the whole names of existing topics")
	flags.BoolVar(&o.spreadsheet, "spreadsheet", false, "with -o csv, keep a spreadsheet from changing cells such as 00123")
	flags.BoolVarP(&o.untilEnd, "until-end", "e", false, "stop at the end offsets found at startup")
	flags.Int64VarP(&o.max, "max", "n", 0, "stop after `N` records; 0 is no limit")
	flags.IntSliceVarP(&o.partitions, "partition", "p", nil, "read only partition `N`; or several with commas")
	flags.StringVarP(&o.group, "group", "g", "", "read as a member of this consumer `GROUP`, and commit")
	flags.StringVar(&o.shareGroup, "share-group", "", "read as a member of this share `GROUP`, and accept what is printed")
	flags.StringVarP(&o.layout, "format", "f", "", "print each record with `LAYOUT`")
	flags.BoolVar(&o.committed, "read-committed", false, "end before open transactions, instead of waiting for them")
	flags.BoolVar(&o.uncommitted, "read-uncommitted", false, "also print the records of aborted and open transactions")
	flags.StringVar(&o.filter, "filter", "", "print only the records for which the jq `EXPRESSION` is true")
	flags.StringVar(&o.contains, "contains", "", "print only the records with `TEXT` in their key, value or headers, ignoring case")
	flags.BoolVar(&o.jsonValues, "json-values", false, "with -o json, print a value that is an object or an array as JSON, not as a string")
	flags.StringArrayVar(&o.columns, "column", nil, "with -o csv, add a column with the value of the jq `EXPRESSION`; may be given several times")
	o.format.add(cmd)
	f.Add(cmd)
	o.decoding.Add(cmd)
	return cmd
}

func (o consumeFlags) check(position connect.Position) error {
	switch {
	case o.max < 0:
		return exit.Usagef("--max %d: want 0 or more", o.max)
	case o.tail < 0 || o.maxWait < 0:
		return exit.Usagef("--tail and --max-wait must not be negative")
	case (o.tail > 0 || o.latest) && (o.group != "" || o.shareGroup != "" || o.max > 0):
		return exit.Usagef("--tail and --latest exclude --max, --group and --share-group")
	case o.uncommitted && (o.committed || o.latest):
		return exit.Usagef("--read-uncommitted excludes --read-committed and --latest")
	case o.spreadsheet && o.format != formatCSV:
		return exit.Usagef("--spreadsheet needs -o csv")
	case o.layout != "" && o.format != formatText:
		return exit.Usagef("--format cannot be combined with -o %s", o.format)
	case o.jsonValues && o.format != formatJSON:
		return exit.Usagef("--json-values needs -o json")
	case len(o.columns) > 0 && o.format != formatCSV:
		return exit.Usagef("--column needs -o csv")
	case o.shareGroup != "" && (o.group != "" || o.from != "" || o.untilEnd || o.committed || o.uncommitted || len(o.partitions) > 0):
		return exit.Usagef("--share-group excludes --group, --partition, --to, --until-end, --from, --read-committed and --read-uncommitted; " +
			"for the last three, set the group's share.auto.offset.reset and share.isolation.level")
	case o.shareGroup != "" && (o.filter != "" || o.contains != ""):
		return exit.Usagef("--contains and --filter cannot be combined with --share-group, which would accept records unseen")
	case o.group != "" && len(o.partitions) > 0:
		return exit.Usagef("--partition cannot be combined with --group: the group assigns partitions")
	case o.group != "" && !position.IsBeginning() && !position.IsEnd():
		return exit.Usagef("with --group, --from is beginning or end; `sluice group reset` moves a group elsewhere")
	}
	return nil
}

func consume(cmd *cobra.Command, f *connect.Flags, o consumeFlags, topics []string) error {
	defer runtime.KeepAlive(make([]byte, memory.BallastBytes))
	span, err := o.span()
	if err != nil {
		return err
	}
	if err := o.check(span.From); err != nil {
		return err
	}
	p, err := newPrinter(cmd, f, o)
	if err != nil {
		return err
	}
	if o.latest || o.tail > 0 {
		limit := debug.SetMemoryLimit(-1) // a lower GOMEMLIMIT stays
		debug.SetMemoryLimit(min(limit, pipeline.HoldingMemory))
		defer debug.SetMemoryLimit(limit)
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	signal.Ignore(syscall.SIGPIPE) // a write error lets the consumer leave its group
	if o.regex {
		topics, err = matchTopics(ctx, f, topics)
		if err != nil {
			return err
		}
	}
	out := cmd.OutOrStdout()
	if o.layout == "" { // the formatter of a layout guards the terminal itself
		out = output.ForRecords(out)
	}
	if o.shareGroup != "" {
		return p.finish(ctx, out, consumeShared(ctx, out, f, o, topics, p))
	}
	remaining := &remaining{}
	options := []kgo.Opt{kgo.KeepControlRecords(), kgo.FetchMaxWait(time.Second)}
	if !o.uncommitted {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if o.group != "" {
		m := &member{remaining: remaining, fromEnd: span.From.IsEnd(), warnings: cmd.ErrOrStderr()}
		options = append(options, m.options(o.group, topics)...)
	}
	c, err := openConsumer(ctx, f, o, topics, span, remaining, options)
	if err != nil {
		return err
	}
	defer c.CloseAllowingRebalance()
	topicsRead, err := identify(ctx, c, topics)
	if err != nil {
		return err
	}
	if o.latest && !span.To.IsEnd() {
		warnOfCompaction(ctx, cmd.ErrOrStderr(), c, topics)
	}
	err = consumeLoop(ctx, cmd, out, c, o, remaining, topicsRead, p)
	if err != nil {
		if gone := topicsRead.gone(ctx, c); gone != nil { // a deleted topic is the root cause
			return gone
		}
	}
	return p.finish(ctx, out, adviseOnGroupType(ctx, c, o.group, err))
}
