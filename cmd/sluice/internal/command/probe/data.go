package probe

// The conditions of `sluice wait` on a group, a queue, a topic or the whole application.

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/await"
	"sluice/addon/records/recordfilter"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/schema"
	"sluice/internal/units"
	"sluice/protocol/ext/waitwire"
)

type dataFlags struct {
	group, queue, filter string
	assigned, idle       bool
	quiet                bool // a wait that succeeds prints no warning
	records              await.Records
	decoding             schema.DecodeFlags
}

func (d *dataFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&d.group, "group", "g", "", "wait until the group `ID` has no lag; with --topic, in that topic")
	cmd.Flags().BoolVar(&d.assigned, "assigned", false, "wait until a record that is sent now will reach the group, by default\nevery group that has members")
	cmd.Flags().BoolVar(&d.idle, "idle", false, "wait until all running consumers have finished, and no transaction is open")
	cmd.Flags().StringVar(&d.queue, "queue", "", "wait until the queue `NAME` has no unfinished record")
	cmd.Flags().StringVarP(&d.records.Topic, "topic", "t", "", "wait until the topic `NAME` exists")
	cmd.Flags().Int64VarP(&d.records.Count, "records", "n", 0, "and has at least `N` committed records (default 1 with --filter)")
	cmd.Flags().StringVar(&d.filter, "filter", "", "count only the records that pass the jq `EXPRESSION`, as in \"sluice consume\"")
	d.decoding.Add(cmd)
	for _, name := range conditionFlags {
		flag := cmd.Flag(name)
		flag.Value = &givenOnce{Value: flag.Value}
	}
}

var conditionFlags = []string{"group", "queue", "topic", "filter"}

// givenOnce refuses a second value, which would replace the first and let a test go on too early.
type givenOnce struct {
	pflag.Value
	given bool // set by the first Set
}

func (v *givenOnce) Set(text string) error {
	if v.given {
		return errors.New("the flag is given twice: run one wait for each")
	}
	v.given = true
	return v.Value.Set(text)
}

func (d *dataFlags) any() bool {
	return d.idle || d.assigned || d.group != "" || d.queue != "" || d.records.Topic != ""
}

// check refuses an empty name, as from an unset variable, which must not pass for success.
func (d *dataFlags) check(cmd *cobra.Command) error {
	for _, name := range conditionFlags {
		if flag := cmd.Flag(name); flag.Changed && flag.Value.String() == "" {
			return exit.Usagef("--%s is empty", name)
		}
	}
	counts := cmd.Flag("records").Changed
	switch {
	case d.records.Topic == "" && (counts || d.filter != ""):
		return exit.Usagef("--records and --filter need --topic")
	case d.records.Count < 0:
		return exit.Usagef("--records must not be negative")
	case d.filter == "":
		return nil
	case !counts:
		d.records.Count = 1
	}
	if _, err := recordfilter.Compile(d.filter); err != nil { // before the wait for the broker
		return exit.Usagef("--filter: %w", err)
	}
	return nil
}

// await returns what it has found true.
func (d *dataFlags) await(ctx context.Context, cmd *cobra.Command, f *connect.Flags) (string, error) {
	var c *connect.Client
	err := untilReady(ctx, func() (err error) {
		c, err = f.Open(ctx, kgo.ClientID(waitwire.ClientID))
		return err
	})
	if err != nil {
		return "", &await.Unmet{Seen: err, Cause: ctx.Err()}
	}
	defer c.Close()
	met, err := d.awaitEach(ctx, cmd, f, c)
	return met, await.Explain(ctx, c.Client, err)
}

// awaitEach takes the topic first, because a group or a queue has nothing to do before its records arrive.
func (d *dataFlags) awaitEach(ctx context.Context, cmd *cobra.Command, f *connect.Flags, c *connect.Client) (string, error) {
	var met []string
	if d.records.Topic != "" {
		if err := d.awaitTopic(ctx, cmd, f, c); err != nil {
			return "", err
		}
		met = append(met, fmt.Sprintf("topic %s has %s", d.records.Topic, units.Count(int(d.records.Count), "record")))
		if d.records.Count == 0 {
			met[0] = fmt.Sprintf("topic %s exists", d.records.Topic)
		}
	}
	if d.group != "" || d.assigned {
		wait, result := await.Group, "has no lag"
		if d.assigned {
			wait, result = await.Assigned, "has its partitions"
		}
		if err := wait(ctx, c.Client, d.group, d.records.Topic); err != nil {
			return "", err
		}
		subject := "group " + d.group
		if d.group == "" {
			subject = "each group"
		}
		met = append(met, subject+" "+result)
	}
	if d.queue != "" {
		if err := await.Queue(ctx, c.Client, d.queue); err != nil {
			return "", err
		}
		met = append(met, fmt.Sprintf("queue %s is empty", d.queue))
	}
	if d.idle {
		warn := func(err error) {
			if !d.quiet {
				cmd.PrintErrln("warning:", output.Clean(err.Error()))
			}
		}
		if err := await.Idle(ctx, c.Client, warn); err != nil {
			return "", err
		}
		met = append(met, "the application is idle")
	}
	return strings.Join(met, " and "), nil
}

func (d *dataFlags) awaitTopic(ctx context.Context, cmd *cobra.Command, f *connect.Flags, c *connect.Client) error {
	selector, err := d.decoding.Selector(cmd, f, d.filter)
	if err != nil {
		return err
	}
	d.records.Selector = *selector
	return await.Topic(ctx, c.Client, d.records)
}

// explain gives every failure but a usage error the exit code of a failed check.
func explain(err error, f *connect.Flags) error {
	if exit.Code(err) == exit.Usage {
		return err
	}
	text := output.Clean(err.Error())
	if errors.As(err, new(*await.Unmet)) {
		text = fmt.Sprintf("after %v, %s", f.Timeout, text)
	}
	return exit.With(exit.Failed, errors.New(text))
}
