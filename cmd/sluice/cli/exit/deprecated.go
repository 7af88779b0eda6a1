// Package exit keeps the released names of the command line's exit codes.
//
// Deprecated: the command line is internal to the sluice binary. These names keep working.
package exit

import (
	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/exit"
)

const (
	Failed      = exit.Failed
	Usage       = exit.Usage
	Unreachable = exit.Unreachable
	NotFound    = exit.NotFound
)

func With(code int, err error) error {
	return exit.With(code, err)
}

func Usagef(format string, args ...any) error {
	return exit.Usagef(format, args...)
}

func Silently(code int) error {
	return exit.Silently(code)
}

func IsSilent(err error) bool {
	return exit.IsSilent(err)
}

func Code(err error) int {
	return exit.Code(err)
}

func Args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return exit.Args(check)
}

func Flags(cmd *cobra.Command, err error) error {
	return exit.Flags(cmd, err)
}
