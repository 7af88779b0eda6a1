// Package timespan parses the command line's long durations.
//
// Concurrency: the package has no state.
package timespan

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ParseMs reads a duration, which may start with a number of days.
func ParseMs(text string) (int64, error) {
	days, rest, found := strings.Cut(text, "d")
	if !found {
		days, rest = "0", text
	} else if rest == "" {
		rest = "0"
	}
	n, daysErr := strconv.ParseUint(days, 10, 31)
	d, err := time.ParseDuration(rest)
	if daysErr != nil || err != nil || d < 0 {
		return 0, fmt.Errorf("%q: want a duration such as 500ms, 3h or 7d", text)
	}
	return int64(n)*(24*time.Hour).Milliseconds() + d.Milliseconds(), nil
}
