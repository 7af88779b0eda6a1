// Package queue is `sluice queue`, the command line of sluice/client/queue.
package queue

import (
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

// NewCommand is `sluice queue`.
func NewCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "queue",
		Short: "Create, inspect, work on, purge, redrive and delete job queues",
		Long: `A queue is a share group with retries, delays, ordering, routing and dead letters. Producers write to its topic,
and workers are ordinary share consumers whose group ID is the queue's name.`,
	}, newCreate(), newList(), newDescribe(), newPeek(), newWork(), newPurge(), newRedrive(), newDelete())
}

// operation is the body of a subcommand.
type operation[R any] struct {
	run  func(ctx context.Context, c *queue.Client, name string) (R, error)
	text func(io.Writer, R) error
	// incomplete, if set, returns an error for a result that is printed nevertheless.
	incomplete func(R) error
	// prepare, if set, runs before the command connects.
	prepare func(*connect.Flags) error
}

// bind completes a command. Unless it sets Args, its argument is the name of a queue.
func (o operation[R]) bind(cmd *cobra.Command) *cobra.Command {
	var flags connect.Options
	if cmd.Args == nil {
		cmd.Args = exit.Args(cobra.ExactArgs(1))
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if o.prepare != nil {
			if err := o.prepare(&flags.Flags); err != nil {
				return err
			}
		}
		c, ctx, done, err := connect.ForCommand(cmd, &flags.Flags)
		if err != nil {
			return err
		}
		defer done()
		result, err := o.run(ctx, queue.NewClient(c.Client), cmd.Flags().Arg(0))
		if err != nil {
			return explain(c, err)
		}
		err = flags.Print(cmd.OutOrStdout(), result, func(w io.Writer) error { return o.text(w, result) })
		if err == nil && o.incomplete != nil {
			return o.incomplete(result)
		}
		return err
	}
	return flags.AddTo(cmd)
}

// explain gives an operation's error its advice and exit code. nil stays nil.
func explain(c *connect.Client, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, queue.ErrNotFound), errors.Is(err, queue.ErrNoLetter):
		return exit.With(exit.NotFound, err)
	case errors.As(err, new(*kerr.Error)):
		return connect.Coded(err)
	}
	return c.Explain(err)
}
