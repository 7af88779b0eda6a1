// Package reset keeps the released names of `sluice reset`.
//
// Deprecated: the command line is internal to the sluice binary. These names keep working.
package reset

import (
	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/control"
)

func NewCommand() *cobra.Command {
	return control.NewResetCommand()
}
