// Package wait keeps the released names of `sluice wait`.
//
// Deprecated: the command line is internal to the sluice binary. These names keep working.
package wait

import (
	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/probe"
)

func NewCommand() *cobra.Command {
	return probe.NewWaitCommand()
}
