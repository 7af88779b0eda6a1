package record

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/pipeline"
	"sluice/addon/records/replay"
	"sluice/addon/registry/schemas"
	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/schema"
	"sluice/internal/units"
)

type copyFlags struct {
	connect.Options
	copyScope
	filter, resume          string
	newTimestamps, anyOrder bool
	ignoreSchema            bool
	allowExpired            bool
	dryRun                  output.DryRun
	max                     int64
	partitioner             pipeline.Partitioner
	rate                    float64
	decoding                schema.DecodeFlags

	targetBootstrap               []string
	targetContext, targetRegistry string
	keepSchemaIDs                 bool
}

func (o *copyFlags) namesTargetCluster(cmd *cobra.Command) bool {
	return o.targetContext != "" || cmd.Flags().Changed("target-bootstrap-server")
}

// NewCopyCommand is `sluice copy`.
func NewCopyCommand() *cobra.Command {
	var o copyFlags
	cmd := &cobra.Command{
		Use:   "copy SOURCE TARGET",
		Short: "Copy records to another topic or cluster",
		Long: `Copy the committed records of a topic, with their keys, headers and timestamps. A missing TARGET is
created with the partitions of SOURCE, its max.message.bytes, and its retention and compaction.

The range starts at --from and ends before --to, as they are at startup. If a compacted SOURCE changes
meanwhile, a copy to its end may go on once, to the new end. POSITION is:
` + connect.PositionHelp + `

If the topics have equally many partitions, each record keeps its own. Otherwise keys are hashed as by
the Java client, and the copy stops if another client has placed them: give --partitioner or
--keep-partition then. It stops before it mixes the records that a key has in two partitions, as
after SOURCE has grown, unless you give --any-order. --dry-run finds both.

--filter is that of "sluice consume"; with --decode it sees JSON, while the copy keeps the stored
bytes. If either fails on a record, the command exits 1 at the end, or with --resume at that record.

The connection flags apply to SOURCE. TARGET is in the same cluster unless a --target flag names
another, whose TLS settings and login come from --target-context. If that names a schema registry,
or --target-schema-registry does, the records' schemas are registered there and their IDs replaced.
Otherwise the copy stops at a schema ID if that cluster has a registry, unless you give --keep-schema-ids.

With --resume, the same command continues after a signal or a refused record, and repeats nothing.
After a crash or a lost response it may repeat the last second's records.`,
		Example: `  sluice copy orders orders-replay --from 2h --to 1h --rate 500
  sluice copy orders large --decode --filter '.value.total > 100'
  sluice copy orders orders --context prod --target-bootstrap-server localhost:9092 --resume orders.json`,
		Args:              exit.Args(cobra.ExactArgs(2)),
		ValidArgsFunction: connect.CompleteTopics(&o.Flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Source = args[0]
			o.Target = args[1]
			return runCopy(cmd, &o)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.From, "from", "beginning", "start at `POSITION`")
	flags.StringVar(&o.To, "to", "end", "stop before `POSITION`")
	flags.Int32SliceVarP(&o.Partitions, "partition", "p", nil, "read only partition `N`; or several with commas")
	flags.StringVar(&o.filter, "filter", "", "copy only the records for which the jq `EXPRESSION` is true")
	flags.BoolVar(&o.KeepPartition, "keep-partition", false, "write each record to the partition of the same number")
	flags.Var(&o.partitioner, "partitioner", "hash keys as `CLIENT` does: java, librdkafka or sarama")
	flags.BoolVar(&o.anyOrder, "any-order", false, "let the records that a key has in several partitions meet in any order")
	flags.BoolVar(&o.ignoreSchema, "ignore-schema", false, "do not warn of records that do not fit the schema attached to TARGET")
	flags.Int64VarP(&o.max, "max", "n", 0, "stop after `N` records; 0 is no limit")
	o.dryRun.AddFlag(cmd)
	flags.BoolVar(&o.newTimestamps, "new-timestamps", false, "give each record the time of its copy")
	flags.BoolVar(&o.allowExpired, "allow-expired", false, allowExpiredUsage)
	flags.Float64Var(&o.rate, "rate", 0, rateUsage)
	flags.StringVar(&o.resume, "resume", "", "keep the progress in `FILE`, and continue from it if it exists")
	flags.StringSliceVar(&o.targetBootstrap, "target-bootstrap-server", nil, "the `HOST:PORT` list of TARGET's cluster")
	flags.StringVar(&o.targetContext, "target-context", "", "reach TARGET's cluster and registry by the context `NAME`")
	flags.StringVar(&o.targetRegistry, "target-schema-registry", "", "map schema IDs to the registry at `URL`")
	flags.BoolVar(&o.keepSchemaIDs, "keep-schema-ids", false, "leave schema IDs as they are, because they mean the same in TARGET's cluster")
	o.AddTo(cmd)
	o.decoding.Add(cmd)
	return cmd
}

// copyResult is what copy prints. The counts include earlier runs with the same --resume.
type copyResult struct {
	Source  string `json:"source"`
	Target  string `json:"target"`
	Copied  int64  `json:"copied"`
	Skipped int64  `json:"skipped"`
	DryRun  bool   `json:"dryRun,omitempty"`
}

// copyRun is one run of the command.
type copyRun struct {
	*copyFlags
	stderr         io.Writer
	source, target *connect.Client // the same within one cluster
	selector       *pipeline.Selector
	toEnd          bool // --to is the end

	mapper                 *schemas.Mapper // nil without a registry of the target
	fromRegistry, registry *schema.Registry
	readContexts           sync.Once // at the first record, when the target exists
	mayKeepIDs             bool      // set once checkKeptIDs has accepted a schema ID
	notedIDs               bool      // set by the first record that takes its schema ID to another cluster
}

func runCopy(cmd *cobra.Command, o *copyFlags) error {
	span, spanErr := parseSpan(o.From, o.To)
	if err := errors.Join(spanErr, checkRate(o.rate)); err != nil {
		return err
	}
	saved := &resumeFile{path: o.resume, Scope: o.copyScope}
	if err := saved.load(); err != nil {
		return err
	}
	if o.dryRun { // it continues from the file, and leaves it as it is
		saved.path = ""
	}
	switch {
	case o.max < 0:
		return exit.Usagef("--max %d: want 0 or more", o.max)
	case o.KeepPartition && o.partitioner != "":
		return exit.Usagef("give either --keep-partition or --partitioner")
	case o.keepSchemaIDs && o.targetRegistry != "":
		return exit.Usagef("give either --keep-schema-ids or --target-schema-registry")
	case o.Source == o.Target && !o.namesTargetCluster(cmd):
		return exit.Usagef("this would append the records of %s to the same topic: give --target-context or --target-bootstrap-server, "+
			"which may also name the source's cluster", o.Source)
	case saved.State == nil && span.From.After(span.To): // a relative time has moved since a resumed copy began
		return errSwapped(o.From, o.To)
	case saved.State != nil && saved.State.Left() == 0:
		warn(cmd.ErrOrStderr(), o.resume+" is of a finished copy, so nothing more is copied: a new copy needs a new file")
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal exits immediately
	run := &copyRun{copyFlags: o, stderr: cmd.ErrOrStderr(), toEnd: span.To.IsEnd()}
	defer run.close()
	if err := run.open(ctx, cmd); err != nil {
		return err
	}
	if err := saved.checkMapping(run.mapper != nil); err != nil {
		return err
	}
	if err := saved.checkRegistry(ctx, run); err != nil {
		return err
	}
	if saved.State == nil {
		bounded, cancel := run.source.Bound(ctx)
		defer cancel()
		state, err := replay.Plan(bounded, replay.Topic{Kafka: run.source.Client, Name: o.Source}, o.Partitions, span.From, span.To)
		if err != nil {
			return connect.Failure(run.source, err)
		}
		saved.State = state
	}
	if err := run.copy(ctx, saved); err != nil {
		return err
	}
	result := copyResult{o.Source, o.Target, saved.State.Copied, saved.State.Skipped, bool(o.dryRun)}
	return o.Print(cmd.OutOrStdout(), result, func(w io.Writer) error {
		fmt.Fprintf(w, "%s to %s", recordCount(int(result.Copied)), result.Target)
		if o.filter != "" {
			fmt.Fprintf(w, ", %d filtered out", result.Skipped)
		}
		if o.dryRun {
			fmt.Fprint(w, "; nothing was written (--dry-run)")
		}
		_, err := fmt.Fprintln(w)
		return err
	})
}

func (c *copyRun) open(ctx context.Context, cmd *cobra.Command) (err error) {
	var other connect.Target
	if c.namesTargetCluster(cmd) {
		other, err = connect.OtherTarget(c.targetContext, c.targetBootstrap, "--target-bootstrap-server")
		if err != nil {
			return err
		}
	}
	if c.targetRegistry != "" && c.targetRegistry != other.Registry.URL {
		other.Registry = connect.Registry{URL: c.targetRegistry} // a context's login applies only to its own URL
	}
	if other.Registry.URL != "" && !c.keepSchemaIDs {
		var fromErr error
		c.fromRegistry, fromErr = c.decoding.Registry(&c.Flags)
		c.registry, err = schema.OpenOther(other.Registry, "the --target flags", c.Timeout)
		if err := errors.Join(fromErr, err); err != nil {
			return err
		}
		c.mapper = schemas.NewMapper(c.fromRegistry.Client, c.Source, c.registry.Client, c.Target)
		c.mapper.DryRun = bool(c.dryRun)
	}
	c.selector, err = c.decoding.Selector(cmd, &c.Flags, c.filter)
	if err != nil {
		return err
	}
	c.source, err = c.Open(ctx)
	c.target = c.source
	if err == nil && len(other.Seeds) > 0 {
		c.target, err = other.Open(ctx, c.Timeout)
	}
	return err
}

func (c *copyRun) close() {
	if c.target != nil && c.target != c.source {
		c.target.Close()
	}
	if c.source != nil {
		c.source.Close()
	}
}

func (c *copyRun) copy(ctx context.Context, saved *resumeFile) error {
	state, shown := saved.State, newProgress(c.stderr, nil)
	deletedBefore, steady := state.Deleted, context.WithoutCancel(ctx) // a signal must not look like a failed filter
	err := replay.Job{
		Source: replay.Topic{Kafka: c.source.Client, Name: c.Source}, Target: replay.Topic{Kafka: c.target.Client, Name: c.Target},
		KeepPartition: c.KeepPartition, NewTimestamps: c.newTimestamps, Rate: c.rate, Patience: c.Timeout, CatchUp: c.toEnd,
		Partitioner: c.partitioner, AnyOrder: c.anyOrder, IgnoreSchema: c.ignoreSchema, AllowExpired: c.allowExpired, Max: c.max, DryRun: bool(c.dryRun),
		Select: func(r *kgo.Record) (bool, error) { return c.choose(steady, r, saved) },
		Note:   func(text string) { warn(c.stderr, text) },
		Progress: func() error {
			shown.show(func() string { return fmt.Sprintf("%d records copied, %d offsets left", state.Copied, state.Left()) })
			return saved.saveIfDue()
		},
	}.Run(ctx, state)
	shown.clear()
	if c.mapper != nil && c.mapper.Unmapped > 0 {
		warn(c.stderr, fmt.Sprintf("%d keys or values begin like a schema ID but match no schema of the source's registry, and were copied unchanged", c.mapper.Unmapped))
	}
	switch {
	case err != nil && ctx.Err() != nil:
		err = errors.New("stopped by a signal")
	case errors.Is(err, errCannotSave): // no failure of a cluster, so there is nothing to explain
	case err != nil:
		err = c.explain(err)
	case state.Deleted > deletedBefore:
		err = fmt.Errorf("%s deleted %s of the range ahead of the copy", c.Source, units.Count(state.Deleted-deletedBefore, "offset"))
	}
	if !errors.Is(err, errCannotSave) {
		err = errors.Join(err, saved.save())
	}
	if err := errors.Join(err, c.selector.Err()); err != nil {
		return fmt.Errorf("%w\n%s: %s; offsets left: %d", err, c.dryRun.Verb("copied", "copy"), recordCount(int(state.Copied)), state.Left())
	}
	return nil
}

func (c *copyRun) choose(ctx context.Context, r *kgo.Record, saved *resumeFile) (chosen bool, err error) {
	if c.filter != "" {
		choice, err := c.selector.Select(ctx, r)
		if choice.Failure != nil && c.resume != "" { // the saved progress must not pass the record
			return false, errors.New("the copy stops here, so that it can resume with other flags")
		}
		if err != nil || !choice.Chosen {
			return false, err
		}
	}
	if err := c.checkKeptIDs(ctx, r); err != nil {
		return false, err
	}
	if c.resume != "" && schemas.NamesSchema(r) {
		saved.MapsIDs = new(c.mapper != nil)
	}
	if c.mapper != nil {
		c.readContexts.Do(func() {
			bounded, cancel := c.source.Bound(ctx)
			defer cancel()
			source, target := client.VisibleConfigs(bounded, c.source.Client, c.Source), client.VisibleConfigs(bounded, c.target.Client, c.Target)
			if client.AreUnknown(source) || client.AreUnknown(target) && !bool(c.dryRun) { // a dry run may have no target
				warn(c.stderr, "without DESCRIBE_CONFIGS on a topic, its schemas are taken to be in the registry's default context")
			}
			c.mapper.UseConfigs(source, target)
		})
		err := c.mapper.Map(ctx, r)
		if errors.As(err, new(*schemas.TargetError)) {
			return false, c.registry.Explain(err)
		}
		if err == nil && c.resume != "" && saved.Witness == nil {
			saved.Witness, err = c.mapper.Witness(ctx)
			return true, c.registry.Explain(err)
		}
		return true, c.fromRegistry.Explain(err)
	}
	return true, nil
}

func (c *copyRun) explain(err error) error {
	side := c.source
	if errors.As(err, new(*replay.TargetError)) {
		side = c.target
	}
	for _, hint := range []struct {
		cause error
		text  string
	}{
		{replay.ErrOpenTransaction, "`sluice transaction list --open` shows it, and --timeout waits longer"},
		{client.ErrRecreated, "start again without the --resume file"},
		{replay.ErrTooFewPartitions, "add partitions, or leave out --keep-partition"},
		{replay.ErrKeyOrder, "give --keep-partition or --any-order, or copy the times before and after the source grew one after the other"},
		{replay.ErrNotJavas, "give the --partitioner of the client that will write to the target, or --keep-partition"},
		{replay.ErrOtherPartitioner, "leave out --partitioner, or start again with an empty target"},
		{errOtherRegistry, "give --target-schema-registry, or --keep-schema-ids if both clusters have the same IDs"},
		{client.ErrExpired, "raise the retention, or give a later --from, --new-timestamps or --allow-expired"},
		{kerr.InvalidTimestamp, "--new-timestamps replaces it"},
		{kerr.MessageTooLarge, "`sluice config set topic` can raise the target's max.message.bytes"},
	} {
		if errors.Is(err, hint.cause) {
			return fmt.Errorf("%s; %s", output.Clean(err.Error()), hint.text)
		}
	}
	return connect.Failure(side, err)
}
