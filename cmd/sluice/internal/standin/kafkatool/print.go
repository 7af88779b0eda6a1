package kafkatool

import (
	"encoding/json"
	"fmt"
	"strings"

	"sluice/cmd/sluice/internal/cli/output"
)

func (in *invocation) printf(format string, args ...any) { fmt.Fprintf(in.Out, format, args...) }

func (in *invocation) printJSON(value any) error {
	encoder := json.NewEncoder(in.Out)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(value)
}

// printTabbed pads each column and ends it with a tab, as Kafka's newer tools do. The names in the
// header are separated by spaces.
func (in *invocation) printTabbed(header string, rows [][]any) {
	lines := [][]string{strings.Fields(header)}
	for _, row := range rows {
		var cells []string
		for _, cell := range row {
			cells = append(cells, output.Clean(fmt.Sprint(cell)))
		}
		lines = append(lines, cells)
	}
	widths := make([]int, len(lines[0]))
	for _, cells := range lines {
		for i, cell := range cells {
			widths[i] = max(widths[i], len([]rune(cell)))
		}
	}
	for _, cells := range lines {
		for i, cell := range cells {
			in.printf("%-*s\t", widths[i], cell)
		}
		in.printf("\n")
	}
}

func partitionName(topic string, partition int32) string {
	return fmt.Sprintf("%s-%d", output.Clean(topic), partition)
}

// plural returns the ending of a noun that counts n things.
func plural(n int) string {
	if n == 1 {
		return ""
	}
	return "s"
}
