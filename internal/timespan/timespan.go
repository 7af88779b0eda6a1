// Package timespan parses and prints the long durations that users write.
//
// Concurrency: the package has no state.
package timespan

import (
	"errors"
	"fmt"
	"math"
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

// ParseSetting reads a duration for a setting that counts milliseconds, and that 0 turns off.
func ParseSetting(text string) (time.Duration, error) {
	ms, err := ParseMs(text)
	if err != nil || ms > math.MaxInt64/int64(time.Millisecond) {
		return 0, errors.New("want a duration such as 500ms, 30s or 4d")
	}
	if ms == 0 && strings.ContainsAny(text, "123456789") {
		return 0, errors.New("want 0 or at least 1ms")
	}
	return time.Duration(ms) * time.Millisecond, nil
}

// Format is the inverse of ParseSetting.
func Format(d time.Duration) string {
	for _, unit := range []struct {
		length time.Duration
		suffix string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "m"}, {time.Second, "s"}} {
		if d%unit.length == 0 {
			return strconv.FormatInt(int64(d/unit.length), 10) + unit.suffix
		}
	}
	return strconv.FormatInt(d.Milliseconds(), 10) + "ms"
}
