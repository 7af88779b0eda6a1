package queue

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice/client/offsets"
	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/clock"
	"sluice/internal/shell"
	"sluice/internal/timespan"
	"sluice/internal/units"
)

type created struct {
	queue.Created
	Changed bool `json:"changed"`
}

func newCreate() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create QUEUE",
		Short: "Create a queue: its topic, its share group and its dead-letter topic",
		Long: `Create a queue: its topic, its share group and its dead-letter topic. Topics that exist are used as they are.
The header ` + queue.DelayHeader + ` delays a single record. To change a queue later, use sluice apply or sluice config set group.`,
		Example: `  sluice queue create jobs --backoff 10s --max-deliveries 3
  sluice queue create payments --fifo
  sluice queue create eu-orders --topic events --bind 'order.*.eu'`,
	}
	spec := queue.Spec{Configs: map[string]string{}}
	addSpecFlags(cmd, &spec)
	ifNotExists := cmd.Flags().Bool("if-not-exists", false, "succeed if the queue exists, and leave it as it is")
	return operation[created]{
		run: func(ctx context.Context, c *queue.Client, name string) (created, error) {
			spec.Name = name
			q, err := c.Create(ctx, spec)
			if q.Warning != "" {
				output.Warn(cmd.ErrOrStderr(), "queue "+name+" "+q.Warning)
			}
			if !errors.Is(err, queue.ErrExists) {
				return created{q, true}, err
			}
			switch d, notQueue := c.Describe(ctx, name); {
			case notQueue != nil:
				return created{}, err
			case *ifNotExists:
				return created{Name: name, Topic: strings.Join(d.Topics, ","), DeadLetterTopic: d.DeadLetterTopic}, nil
			}
			return created{}, fmt.Errorf("queue %s already exists; `sluice config set group %s` changes it", name, shell.Operand(name))
		},
		text: func(w io.Writer, q created) error {
			switch {
			case !q.Changed:
				fmt.Fprintf(w, "queue %s already exists\n", q.Name)
			case q.DeadLetterTopic == "":
				fmt.Fprintf(w, "created queue %s on topic %s\n", q.Name, q.Topic)
			default:
				fmt.Fprintf(w, "created queue %s on topic %s, with dead letters in %s\n", q.Name, q.Topic, q.DeadLetterTopic)
			}
			return nil
		},
	}.bind(cmd)
}

func addSpecFlags(cmd *cobra.Command, s *queue.Spec) {
	f := cmd.Flags()
	f.StringVarP(&s.Topic, "topic", "t", "", "read this shared `TOPIC`, instead of a topic named after the queue")
	f.Func("from", "with --topic, start at its `beginning|end` (default end, or beginning if the queue exists and its topic was deleted)", func(text string) error {
		position, err := offsets.Parse(text, time.Now())
		if err != nil || !position.IsBeginning() && !position.IsEnd() {
			return errors.New("want beginning or end")
		}
		s.SetStart(new(position.IsBeginning()))
		return nil
	})
	f.BoolFunc("from-beginning", "", func(text string) error {
		fromBeginning, err := strconv.ParseBool(text)
		s.SetStart(&fromBeginning)
		return err
	})
	_ = f.MarkHidden("from-beginning") // the flag exists
	f.Int32VarP(&s.Partitions, "partitions", "p", -1, "give a new topic `N` partitions; -1 is the broker's default")
	f.Int16VarP(&s.Replicas, "replicas", "r", -1, "give new topics `N` replicas; -1 is the broker's default")
	f.BoolVar(&s.DeleteOnAck, "delete-on-ack", false, "delete records as soon as every group has finished them, instead of after the retention time")
	f.BoolVar(&s.FIFO, "fifo", false, "deliver each key's records one at a time, in order, and deduplicate by the header "+queue.DedupHeader)
	f.Func("delay", "delay each record's first delivery by `DURATION`", setDuration(&s.Delay))
	f.Func("backoff", "wait `DURATION` after a failed delivery, and twice as long after each further one (default 1s; 0 for none)", setDuration(&s.Backoff))
	f.Func("max-backoff", "cap the back-off at `DURATION` instead of 15m", setDuration(&s.MaxBackoff))
	f.Func("ttl", "expire records older than `DURATION`, such as 90s or 4d", setDuration(&s.TTL))
	f.Func("lock", "give a worker `DURATION` to acknowledge a record, from 1s to 12h, instead of the broker's default", setDuration(&s.Lock))
	f.IntVar(&s.MaxDeliveries, "max-deliveries", 0, "allow `N` delivery attempts per record, instead of the broker's default; -1 is unlimited")
	f.StringArrayVar(&s.Bind, "bind", nil, "take only keys that match a `PATTERN`, where * is one word and # any number; repeatable")
	f.StringArrayVar(&s.BindHeaders, "bind-header", nil, "take only records with the header `NAME[=VALUE]`; repeatable")
	f.BoolVar(&s.AnyHeader, "match-any", false, "require one of the --bind-header conditions instead of all")
	f.StringVar(&s.DeadLetterTopic, "dead-letter-topic", "", "write dead letters to `TOPIC` instead of dlq.QUEUE")
	f.BoolVar(&s.NoDeadLetters, "no-dead-letters", false, "drop records that are rejected, expire or fail their last delivery (see --max-deliveries)")
	f.FuncP("set", "s", "set a group config, `KEY=VALUE`; repeatable", func(pair string) error {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return errors.New("want KEY=VALUE")
		}
		value, err := units.Config(key, value)
		s.Configs[key] = value
		return err
	})
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if s.NoDeadLetters && s.DeadLetterTopic != "" {
			return exit.Usagef("--dead-letter-topic and --no-dead-letters exclude each other")
		}
		if s.Partitions == 0 || s.Replicas == 0 || f.Changed("max-deliveries") && s.MaxDeliveries == 0 {
			return exit.Usagef("--partitions, --replicas and --max-deliveries must not be 0")
		}
		if f.Changed("lock") && s.Lock == 0 || f.Changed("max-backoff") && s.MaxBackoff == 0 {
			return exit.Usagef("--lock and --max-backoff must not be 0")
		}
		if s.AnyHeader && len(s.BindHeaders) == 0 {
			return exit.Usagef("--match-any needs --bind-header")
		}
		if !f.Changed("backoff") {
			return nil
		}
		s.Stated |= queue.FieldBackoff
		if s.MaxBackoff != 0 && s.Backoff == 0 {
			return exit.Usagef("--max-backoff excludes --backoff 0")
		}
		return nil
	}
}

func setDuration(d *time.Duration) func(string) error {
	return func(text string) (err error) {
		*d, err = timespan.ParseSetting(text)
		return err
	}
}

type purged struct {
	Name    string `json:"queue"`
	Records int64  `json:"purged"`
}

func newPurge() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "purge QUEUE",
		Short: "Discard all records of a queue",
		Long: "Discard all records of a queue, including those in flight. Workers may keep running. Other groups of the topic are not affected.\n" +
			"Records from an open transaction on stay.",
	}
	dead := cmd.Flags().Bool("dead", false, "discard the dead letters instead")
	letters := addLetterFlag(cmd, "discard")
	var dryRun output.DryRun
	dryRun.AddFlag(cmd)
	return operation[purged]{
		run: func(ctx context.Context, c *queue.Client, name string) (purged, error) {
			var n int64
			var err error
			switch chosen := len(*letters) > 0; {
			case bool(dryRun) && (chosen || *dead):
				n, _, err = c.PreviewLetters(ctx, name, *letters)
			case bool(dryRun):
				n, err = c.PreviewPurge(ctx, name)
			case chosen:
				n, err = c.PurgeLetters(ctx, name, *letters)
			case *dead:
				n, err = c.PurgeDead(ctx, name)
			default:
				n, err = c.Purge(ctx, name)
				if err == nil && n == 0 {
					warnIfNotStarted(ctx, cmd, c, name)
				}
			}
			return purged{name, n}, err
		},
		text: func(w io.Writer, p purged) error {
			source := p.Name
			if *dead || len(*letters) > 0 {
				source = "the dead letters of " + p.Name
			}
			_, err := fmt.Fprintf(w, "%s %d from %s\n", dryRun.Verb("purged", "purge"), p.Records, source)
			return err
		},
	}.bind(cmd)
}

func newRedrive() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "redrive QUEUE",
		Short:   "Return dead letters to their queue",
		Long:    "Return the current dead letters to their queue. If it is interrupted, run it again: it resumes without duplicates.",
		Example: "  sluice queue redrive jobs --rate 100\n  sluice queue redrive jobs --letter 0:17 --letter 0:20",
	}
	var options queue.RedriveOptions
	cmd.Flags().IntVar(&options.PerSecond, "rate", 0, "move at most `N` records per second")
	cmd.Flags().Int64VarP(&options.Max, "max", "n", 0, "stop after `N` records")
	letters := addLetterFlag(cmd, "move")
	var dryRun output.DryRun
	dryRun.AddFlag(cmd)
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if len(*letters) > 0 && (cmd.Flags().Changed("rate") || cmd.Flags().Changed("max")) {
			return exit.Usagef("--letter excludes --rate and --max")
		}
		return nil
	}
	text := func(w io.Writer, p queue.Progress) error {
		_, err := fmt.Fprintf(w, "%s %d, skipped %d, remaining %d\n", dryRun.Verb("moved", "move"), p.Moved, p.Skipped, p.Remaining)
		return err
	}
	return operation[queue.Progress]{text: text, run: func(bounded context.Context, c *queue.Client, name string) (queue.Progress, error) {
		if bool(dryRun) && len(*letters) == 0 {
			return c.PreviewRedrive(cmd.Context(), name, options.Max)
		}
		if dryRun {
			taken, total, err := c.PreviewLetters(bounded, name, *letters)
			return queue.Progress{Moved: taken, Remaining: total - taken}, err
		}
		sinceShown := clock.System()
		options.Progress = func(p queue.Progress) {
			if sinceShown.Elapsed() >= time.Second {
				sinceShown, _ = clock.System(), text(cmd.ErrOrStderr(), p)
			}
		}
		ctx := cmd.Context() // --timeout limits each request, not the run
		var p queue.Progress
		var err error
		if len(*letters) > 0 {
			p, err = c.RedriveLetters(ctx, name, *letters)
		} else {
			p, err = c.Redrive(ctx, name, options)
		}
		if err != nil && p.Moved > 0 {
			_ = text(cmd.ErrOrStderr(), p)
		}
		return p, err
	}}.bind(cmd)
}

func newDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete QUEUE",
		Short: "Delete a queue with its records and dead letters",
		Long: `Delete a queue that has no workers, with the topics that were created for it. A topic is kept if it existed before,
was named by --topic, or has another group.`,
	}
	ifExists := cmd.Flags().Bool("if-exists", false, "succeed when the queue does not exist")
	var dryRun output.DryRun
	dryRun.AddFlag(cmd)
	var missing bool
	return operation[queue.Deleted]{
		run: func(ctx context.Context, c *queue.Client, name string) (queue.Deleted, error) {
			remove := c.Delete
			if dryRun {
				remove = c.PreviewDelete
			}
			d, err := remove(ctx, name)
			output.Warn(cmd.ErrOrStderr(), d.Warning)
			missing = *ifExists && errors.Is(err, queue.ErrNotFound)
			if missing {
				return d, nil
			}
			return d, err
		},
		text: func(w io.Writer, d queue.Deleted) error {
			if missing {
				return output.Line("queue " + d.Name + " does not exist")(w)
			}
			verb := dryRun.Verb("deleted", "delete")
			fmt.Fprintf(w, "%s queue %s\n", verb, d.Name)
			for _, topic := range d.Deleted {
				fmt.Fprintf(w, "%s topic %s\n", verb, topic)
			}
			for _, topic := range d.Kept {
				fmt.Fprintf(w, "%s topic %s\n", dryRun.Verb("kept", "keep"), topic)
			}
			return nil
		},
	}.bind(cmd)
}
