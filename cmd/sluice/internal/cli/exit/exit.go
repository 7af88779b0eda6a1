// Package exit attaches exit codes to errors, so that scripts can distinguish a usage error from an
// unreachable broker. The codes are stable, and the package has no state.
package exit

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// The exit codes, as listed by `sluice --help`.
const (
	Failed      = 1 // the broker refused, a check failed, or anything else went wrong
	Usage       = 2 // invalid command line; no request was sent
	Unreachable = 3 // no broker was reachable, or the request timed out
	NotFound    = 4 // a topic, partition, group, broker or context that was named does not exist
)

// coded is an error with an exit code.
type coded struct {
	code int
	err  error
}

func (c *coded) Error() string { return c.err.Error() }
func (c *coded) Unwrap() error { return c.err }

// With gives an error its exit code. nil stays nil.
func With(code int, err error) error {
	if err == nil {
		return nil
	}
	return &coded{code: code, err: err}
}

// Usagef is an error in the command line.
func Usagef(format string, args ...any) error {
	return With(Usage, fmt.Errorf(format, args...))
}

// silent is the error of a command that has already shown what is wrong.
type silent struct{}

func (silent) Error() string { return "failed" }

// Silently returns an error that sets the exit code and prints nothing.
func Silently(code int) error { return With(code, silent{}) }

// IsSilent reports whether err has already been reported to the user.
func IsSilent(err error) bool { return errors.As(err, new(silent)) }

// Code returns the outermost exit code in err's chain. Among joined errors the first wins.
func Code(err error) int {
	var c *coded
	switch {
	case err == nil:
		return 0
	case errors.As(err, &c):
		return c.code
	}
	return Failed
}

// Args turns cobra's argument errors into usage errors that point to --help.
func Args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			if cmd.HasAvailableSubCommands() && len(args) > 0 {
				cmd.SuggestionsMinimumDistance = 2 // cobra's default edit distance
				if meant := cmd.SuggestionsFor(args[0]); len(meant) > 0 {
					return Usagef("%w: did you mean %s?\nSee: %s --help", err, strings.Join(meant, " or "), cmd.CommandPath())
				}
				return Usagef("%w\nSee: %s --help", err, cmd.CommandPath())
			}
			return Usagef("%w\nUsage: %s\nSee: %s --help", err, cmd.UseLine(), cmd.CommandPath())
		}
		return nil
	}
}

// Flags is cobra's FlagErrorFunc: a wrong flag is a usage error.
func Flags(cmd *cobra.Command, err error) error {
	return Usagef("%w\nSee: %s --help", err, cmd.CommandPath())
}

// Parent makes cmd a group of commands. Alone it prints its help, and an unknown command is a usage error.
func Parent(cmd *cobra.Command, children ...*cobra.Command) *cobra.Command {
	cmd.Args = Args(cobra.NoArgs)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	cmd.AddCommand(children...)
	return cmd
}
