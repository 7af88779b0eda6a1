// Package output prints command results as tables or JSON. Text from the network must pass through
// Clean before it reaches a terminal. A Table is not safe for concurrent use.
package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/units"
)

// Format is the value of -o. The zero value is text.
type Format string

// The formats.
const (
	Text Format = "text"
	JSON Format = "json"
)

// AddFlag gives a command the flag -o.
func (f *Format) AddFlag(cmd *cobra.Command) {
	*f = Text
	cmd.Flags().VarP(f, "output", "o", "output format: text or json")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"text", "json"}, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

// String implements pflag.Value.
func (f *Format) String() string { return string(*f) }

// Set implements pflag.Value.
func (f *Format) Set(value string) error {
	switch Format(value) {
	case Text, JSON:
		*f = Format(value)
		return nil
	}
	return exit.Usagef("want text or json")
}

// Type returns the value's placeholder in help texts.
func (f *Format) Type() string { return "FORMAT" }

// Print writes result as JSON, or calls text. text writes to a buffer and may ignore write errors.
func (f *Format) Print(w io.Writer, result any, text func(w io.Writer) error) error {
	var b bytes.Buffer
	write := text
	if *f == JSON {
		write = func(w io.Writer) error {
			e := json.NewEncoder(w)
			e.SetEscapeHTML(false)
			e.SetIndent("", "  ")
			return e.Encode(result)
		}
	}
	if err := write(&b); err != nil {
		return err
	}
	printed := b.Bytes()
	if IsTerminal(w) {
		printed = Escape(printed)
	}
	_, err := w.Write(printed)
	return err
}

// Table aligns rows in columns. Numeric columns are right-aligned.
type Table struct {
	header []string
	rows   [][]string
	right  []bool
}

// NewTable starts a table with the names of its columns.
func NewTable(header ...string) *Table {
	return &Table{header: header, right: make([]bool, len(header))}
}

// Row adds a row. A number makes its column numeric; an empty cell prints as -.
func (t *Table) Row(cells ...any) {
	row := make([]string, len(t.header))
	for i, cell := range cells {
		switch cell.(type) {
		case int, int16, int32, int64, float64:
			t.right[i] = true
		}
		row[i] = Clean(fmt.Sprint(cell))
		if row[i] == "" {
			row[i] = "-"
		}
	}
	t.rows = append(t.rows, row)
}

// Write prints the table. An empty table still has its header.
func (t *Table) Write(w io.Writer) error {
	all := append([][]string{t.header}, t.rows...)
	widths := make([]int, len(t.header))
	for _, row := range all {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	var b strings.Builder
	for _, row := range all {
		var line strings.Builder
		for i, cell := range row {
			if i > 0 {
				line.WriteString("  ")
			}
			pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(cell))
			if t.right[i] {
				line.WriteString(pad + cell)
			} else {
				line.WriteString(cell + pad)
			}
		}
		b.WriteString(strings.TrimRight(line.String(), " ") + "\n")
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// Bytes formats a size in powers of 1000.
func Bytes(n float64) string { return units.FormatSize(n) }
