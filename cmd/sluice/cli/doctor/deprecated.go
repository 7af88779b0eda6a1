// Package doctor keeps the released names of `sluice doctor`.
//
// Deprecated: the command line is internal to the sluice binary. These names keep working.
package doctor

import (
	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/doctor"
)

func NewCommand() *cobra.Command {
	return doctor.NewCommand("devel")
}
