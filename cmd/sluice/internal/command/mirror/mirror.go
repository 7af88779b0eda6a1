// Package mirror implements `sluice mirror`.
package mirror

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/protocol/ext/mirror"
)

// contactTime is enough for the brokers to give up on a source that does not respond.
const contactTime = time.Minute

// NewCommand returns `sluice mirror`.
func NewCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "mirror",
		Short: "Copy another cluster's topics with their offsets, and switch over",
		Long: `A mirror copies topics and group offsets from any Kafka-compatible cluster into this one. Every record keeps its
offset. The copies are read-only until the mirror stops.`,
		Example: `  sluice mirror create old --from kafka-1:9092 --topics '.*'
  sluice mirror verify old
  sluice mirror stop old`,
	}, newCreateCommand(), newListCommand(), newDescribeCommand(), newVerifyCommand(), newAlterCommand(), newPauseCommand(), newResumeCommand(),
		newStopCommand(), newRejoinCommand(), newDeleteCommand())
}

// session is a command's work on one mirror.
type session struct {
	*connect.Client
	cmd     *cobra.Command
	options *connect.Options
	name    string
}

// onMirror makes cmd a command whose argument names a mirror.
func onMirror(cmd *cobra.Command, run func(context.Context, session) error) *cobra.Command {
	var options connect.Options
	cmd.Args = exit.Args(cobra.ExactArgs(1))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := mirror.CheckName(args[0]); err != nil {
			return exit.Usagef("%w", err)
		}
		c, err := options.Open(cmd.Context())
		if err != nil {
			return err
		}
		defer c.Close()
		return run(cmd.Context(), session{c, cmd, &options, args[0]})
	}
	return options.AddTo(cmd)
}

// request runs requests under the command's timeout, and explains their error.
func (s session) request(ctx context.Context, send func(context.Context) error) error {
	ctx, cancel := s.Bound(ctx)
	defer cancel()
	switch err := send(ctx); {
	case err == nil:
		return nil
	case errors.Is(err, mirrors.ErrNotFound):
		return exit.With(exit.NotFound, fmt.Errorf("%w; `sluice mirror list` shows the mirrors", err))
	case errors.Is(err, mirrors.ErrExists):
		return fmt.Errorf("%w; `sluice mirror alter` changes it", err)
	default:
		return connect.Failure(s.Client, err)
	}
}

func (s session) describe(ctx context.Context) (m mirrors.Mirror, _ error) {
	err := s.request(ctx, func(ctx context.Context) (err error) {
		m, err = mirrors.Describe(ctx, s.Client.Client, s.name)
		return err
	})
	return m, err
}

// known is describe for a decision that depends on whether the mirror has switched over.
func (s session) known(ctx context.Context) (mirrors.Mirror, error) {
	m, err := s.describe(ctx)
	if err != nil || m.Supervised {
		return m, err
	}
	return s.await(ctx, contactTime, func(m mirrors.Mirror) bool { return m.Supervised })
}

func (s session) alter(ctx context.Context, m mirrors.Mirror, change mirrors.Change) error {
	return s.request(ctx, func(ctx context.Context) error { return mirrors.Alter(ctx, s.Client.Client, m, change) })
}

func (s session) await(ctx context.Context, limit time.Duration, done func(mirrors.Mirror) bool) (mirrors.Mirror, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	m, err := mirrors.Await(ctx, s.Client.Client, s.name, done)
	if errors.Is(err, context.DeadlineExceeded) {
		return m, exit.With(exit.Unreachable, fmt.Errorf("no broker has reported on mirror %s within %s", s.name, limit))
	}
	return m, err
}

// settle prints a mirror once the brokers have acted on a change. A failure that needs the operator is an error.
func (s session) settle(ctx context.Context, change mirrors.Change) error {
	return s.conclude(ctx, func(m mirrors.Mirror) bool { return change.Shows(m) && m.Settled() })
}

// conclude is settle with any condition to wait for.
func (s session) conclude(ctx context.Context, done func(mirrors.Mirror) bool) error {
	m, err := s.await(ctx, contactTime, done)
	if err != nil && !m.Supervised {
		return err
	}
	if err := s.print(m, false); err != nil {
		return err
	}
	if m.State.Failed() && m.State != status.Deleted {
		return exit.Silently(exit.Failed)
	}
	return nil
}

func (s session) print(m mirrors.Mirror, partitions bool) error {
	return s.options.Print(s.cmd.OutOrStdout(), m, func(w io.Writer) error { return writeMirror(w, m, partitions) })
}

// say writes progress to standard error.
func (s session) say(format string, args ...any) {
	fmt.Fprintln(s.cmd.ErrOrStderr(), output.Clean(fmt.Sprintf(format, args...)))
}
