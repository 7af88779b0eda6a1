// Package timespan parses and prints the durations and times that users write.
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

var errDuration = errors.New("want a duration such as 500ms, 30s or 4d")

// Parse reads a duration that is not negative: Go's notation, which may start with a number of days,
// or the console's, such as "1.5 d" and "5 min".
func Parse(text string) (time.Duration, error) {
	if number, unit, spaced := strings.Cut(text, " "); spaced && strings.Trim(number, "0123456789.") == "" && strings.Trim(unit, "dhmins") == "" {
		text = number + unit
	}
	text = strings.Replace(text, "min", "m", 1)
	var day time.Duration // a 24th of the days
	if days, rest, found := strings.Cut(text, "d"); found {
		var err error
		day, err = time.ParseDuration(days + "h")
		if err != nil || strings.Trim(days, "0123456789.") != "" {
			return 0, errDuration
		}
		text = rest
		if rest == "" {
			text = "0"
		}
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 || day > (math.MaxInt64-d)/24 {
		return 0, errDuration
	}
	return 24*day + d, nil
}

// ParseMs is Parse in milliseconds, with the text in its error.
func ParseMs(text string) (int64, error) {
	d, err := Parse(text)
	if err != nil {
		return 0, fmt.Errorf("%q: want a duration such as 500ms, 3h or 7d", text)
	}
	return d.Milliseconds(), nil
}

// ParseSetting reads a duration for a setting that counts milliseconds, and that 0 turns off.
func ParseSetting(text string) (time.Duration, error) {
	d, err := Parse(text)
	if err == nil && d < time.Millisecond && strings.ContainsAny(text, "123456789") {
		return 0, errors.New("want 0 or at least 1ms")
	}
	return d.Truncate(time.Millisecond), err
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
