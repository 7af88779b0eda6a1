// Package output keeps the released names of the command line's tables and JSON output.
//
// Deprecated: the command line is internal to the sluice binary. These names keep working.
package output

import "sluice/cmd/sluice/internal/cli/output"

const (
	Text = output.Text
	JSON = output.JSON
)

type (
	Format = output.Format
	Table  = output.Table
)

func NewTable(header ...string) *Table {
	return output.NewTable(header...)
}

func Clean(s string) string {
	return output.Clean(s)
}

func IsTerminal(stream any) bool {
	return output.IsTerminal(stream)
}

func Bytes(n float64) string {
	return output.Bytes(n)
}
