package output

import (
	"fmt"
	"io"
)

// Warn prints a warning on one line, unless it is empty.
func Warn(stderr io.Writer, warning string) {
	if warning != "" {
		fmt.Fprintln(stderr, "warning:", Clean(warning))
	}
}
