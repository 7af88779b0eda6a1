// Package record keeps the released names of `sluice produce`, `consume` and `perf`.
//
// Deprecated: the command line is internal to the sluice binary. These names keep working.
package record

import (
	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/record"
)

func NewConsumeCommand() *cobra.Command {
	return record.NewConsumeCommand()
}

func NewPerfCommand() *cobra.Command {
	return record.NewPerfCommand()
}

func NewProduceCommand() *cobra.Command {
	return record.NewProduceCommand()
}
