package timespan

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// ErrNotTime is the error of ParseTime for text in none of its notations.
var ErrNotTime = errors.New("want a time such as 2026-01-31T15:04:05Z, 15m or @1767225600000")

// The layouts of a time with a zone, and of a local time.
var (
	zonedLayouts = []string{time.RFC3339, "2006-01-02 15:04:05Z07:00", "2006-01-02T15:04:05Z0700"}
	localLayouts = []string{"2006-01-02T15:04:05", time.DateTime, "2006-01-02T15:04", "2006-01-02 15:04"}
)

// ParseTime reads a time with a zone, a date or time in the zone of now, a duration before now, or
// @ and milliseconds since 1970. It refuses text that could mean more than one time.
func ParseTime(text string, now time.Time) (time.Time, error) {
	if digits, found := strings.CutPrefix(text, "@"); found {
		return parseUnixMs(digits)
	}
	if ago, err := Parse(text); err == nil && text[0] != '+' && text[0] != '-' {
		return now.Add(-ago), nil
	}
	at, err := parseCalendar(text, now.Location())
	if err == nil && at.UnixMilli() < 0 {
		return time.Time{}, errors.New("the time is before 1970")
	}
	return at, err
}

// UnixUnit returns the unit in which n is a Unix time between 2001 and 2128, or 0 if there is none.
func UnixUnit(n int64) time.Duration {
	for _, unit := range []time.Duration{time.Second, time.Millisecond, time.Microsecond, time.Nanosecond} {
		if seconds := n / int64(time.Second/unit); seconds >= 1e9 && seconds < 5e9 {
			return unit
		}
	}
	return 0
}

func parseUnixMs(digits string) (time.Time, error) {
	ms, err := strconv.ParseUint(digits, 10, 63)
	if err != nil {
		return time.Time{}, ErrNotTime
	}
	if unit := UnixUnit(int64(ms)); unit != 0 && unit != time.Millisecond {
		return time.Time{}, errors.New("@ takes milliseconds since 1970, which have 13 digits")
	}
	return time.UnixMilli(int64(ms)), nil
}

func parseCalendar(text string, zone *time.Location) (time.Time, error) {
	for _, layout := range zonedLayouts {
		if at, err := time.Parse(layout, text); err == nil {
			return at, nil
		}
	}
	for _, layout := range localLayouts {
		if wall, err := time.Parse(layout, text); err == nil {
			return inZone(wall, zone)
		}
	}
	if at, err := time.ParseInLocation(time.DateOnly, text, zone); err == nil {
		return at, nil
	}
	return time.Time{}, ErrNotTime
}

// inZone returns the one time at which the clocks of a zone show what wall shows in UTC.
func inZone(wall time.Time, zone *time.Location) (time.Time, error) {
	var found []time.Time
	for _, side := range []time.Duration{-24 * time.Hour, 24 * time.Hour} { // of a change of the clocks
		_, offset := wall.Add(side).In(zone).Zone()
		at := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := at.Zone(); actual == offset {
			found = append(found, at)
		}
	}
	if len(found) == 0 || !found[0].Equal(found[len(found)-1]) {
		return time.Time{}, errors.New("the clocks change at this local time: add the zone, as in 2026-10-25T02:30:00+02:00")
	}
	return found[0], nil
}
