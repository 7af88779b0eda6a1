package recordjson

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A numeric timestamp must fall between 1973 and 2255. Other numbers are probably seconds or
// microseconds, and retention would promptly delete a record whose seconds were read as 1970.
const minTimestampMs, maxTimestampMs = 1e11, 9e12

// FormatTimestamp returns a record's timestamp as a line has it.
func FormatTimestamp(t time.Time) string {
	// Package time is several times faster with this layout than with one that has milliseconds.
	text := t.UTC().AppendFormat(make([]byte, 0, 32), time.RFC3339)
	ms := t.Nanosecond() / 1e6
	return string(append(text[:len(text)-1], '.', '0'+byte(ms/100), '0'+byte(ms/10%10), '0'+byte(ms%10), 'Z'))
}

// ParseTimestamp reads what SpellTime turns into RFC 3339, or milliseconds since 1970.
func ParseTimestamp(text string) (time.Time, error) {
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		at, err = time.Parse(time.RFC3339, SpellTime(text))
	}
	if err == nil {
		return at, nil
	}
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms >= minTimestampMs && ms <= maxTimestampMs {
		return time.UnixMilli(ms), nil
	}
	if err := CheckZone(text); err != nil {
		return time.Time{}, fmt.Errorf("timestamp %w", err)
	}
	return time.Time{}, fmt.Errorf("timestamp %q: want RFC 3339, as 2026-01-31T15:04:05Z, or milliseconds since 1970, as 1767225600000", text)
}

var exportedTime = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d:\d\d(?:\.\d+)?Z?)(?:([+-]\d\d):?(\d\d)?)?$`)

// SpellTime gives a time the T and the colon of RFC 3339, which databases and data frames leave out. It
// adds no time zone, and returns any other text as it is.
func SpellTime(text string) string {
	parts := exportedTime.FindStringSubmatch(text)
	if parts == nil {
		return text
	}
	date, clock, zoneHours, zoneMinutes := parts[1], parts[2], parts[3], parts[4]
	if zoneHours == "" {
		return date + "T" + clock
	}
	return date + "T" + clock + zoneHours + ":" + cmp.Or(zoneMinutes, "00")
}

// CheckZone fails for a time without a zone, which pandas and R write by default. A guess could be hours off.
func CheckZone(text string) error {
	if parts := exportedTime.FindStringSubmatch(text); parts == nil || parts[3] != "" || strings.HasSuffix(text, "Z") {
		return nil
	}
	return fmt.Errorf(`%q has no time zone, so it could be UTC or local time: append Z or an offset such as +01:00, `+
		`as pandas does after dt.tz_localize("UTC"), and R with format(x, "%%FT%%T%%z")`, text)
}
