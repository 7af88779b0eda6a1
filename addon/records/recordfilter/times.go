package recordfilter

// The decoders print times and durations as text, whose order is not that of its meaning: "10:00:00.25Z"
// sorts before "10:00:00Z", and "10s" before "9s".

import (
	"strconv"
	"strings"
	"time"

	"github.com/itchyny/gojq"
)

// timeKind says what a text spells.
type timeKind uint8

const (
	noTime         timeKind = iota
	zonedTimestamp          // see timestampLayout
	localTimestamp          // the same without a zone
	date
	zonedTimeOfDay
	localTimeOfDay
	duration // in seconds, as Protobuf's JSON has it
)

const (
	minuteLayout      = "15:04"
	shortestTimestamp = len("2006-01-02T15:04")
	longestTimestamp  = len("2006-01-02 15:04:05.999999999 -07:00")
	// timeUnits pays for parsing two times.
	timeUnits = 256
)

// parseTime returns the time that v spells, in UTC unless it has a zone. A duration counts from 1970.
// The separators select the layout, so that other text costs no attempt to parse it.
func parseTime(v any) (time.Time, timeKind) {
	text, _ := v.(string)
	var layout string
	var kind timeKind
	switch {
	case len(text) > longestTimestamp:
		return time.Time{}, noTime
	case strings.HasSuffix(text, "s"):
		return parseSeconds(strings.TrimSuffix(text, "s"))
	case len(text) >= shortestTimestamp && text[len("2006")] == '-' && strings.ContainsRune("T ", rune(text[len(time.DateOnly)])):
		layout, kind = timestampLayout(text)
	case len(text) == len(time.DateOnly) && text[len("2006")] == '-':
		layout, kind = time.DateOnly, date
	case len(text) >= len(time.TimeOnly) && text[len("15")] == ':': // a bare "01:30" may be minutes and seconds
		layout, kind = timeOfDayLayout(text)
	default:
		return time.Time{}, noTime
	}
	t, err := time.ParseInLocation(layout, text, time.UTC)
	if err != nil {
		return time.Time{}, noTime
	}
	return t, kind
}

// timestampLayout accepts RFC 3339 and its usual variants: a space before the time or the zone, no
// seconds, and any zone of zoneLayout or none.
func timestampLayout(text string) (string, timeKind) {
	layout := time.DateOnly + string(text[len(time.DateOnly)]) + minuteLayout
	rest := text[shortestTimestamp:]
	if strings.HasPrefix(rest, ":") {
		layout += ":05"
	}
	if zone := zoneLayout(rest); zone != "" {
		return layout + zone, zonedTimestamp
	}
	return layout, localTimestamp
}

func timeOfDayLayout(text string) (string, timeKind) {
	if zone := zoneLayout(text); zone != "" {
		return time.TimeOnly + zone, zonedTimeOfDay
	}
	return time.TimeOnly, localTimeOfDay
}

// zoneLayout returns the layout of the zone that ends a text without a date, or "" if there is none.
func zoneLayout(text string) string {
	start := strings.IndexAny(text, "ZU+-")
	if start < 0 {
		return ""
	}
	space := ""
	if strings.HasSuffix(text[:start], " ") {
		space = " "
	}
	switch zone := text[start:]; {
	case zone == "UTC":
		return space + zone
	case len(zone) == len("+02"):
		return space + "Z07"
	case len(zone) == len("+0200"):
		return space + "Z0700"
	}
	return space + "Z07:00"
}

// parseSeconds reads a duration. Those of Protobuf reach 10,000 years, which a time.Duration cannot hold.
func parseSeconds(text string) (time.Time, timeKind) {
	const secondDigits, nanoDigits = 12, 9
	magnitude, negative := strings.CutPrefix(text, "-")
	whole, fraction, _ := strings.Cut(magnitude, ".")
	if !spellsNumber(text) || len(whole) > secondDigits || len(fraction) > nanoDigits {
		return time.Time{}, noTime
	}
	seconds, _ := strconv.ParseInt(whole, 10, 64) // both have few enough digits
	nanos, _ := strconv.ParseInt(fraction+strings.Repeat("0", nanoDigits-len(fraction)), 10, 64)
	if negative {
		return time.Unix(-seconds, -nanos), duration
	}
	return time.Unix(seconds, nanos), duration
}

func (k timeKind) isTimestamp() bool { return k == zonedTimestamp || k == localTimestamp }
func (k timeKind) isTimeOfDay() bool { return k == zonedTimeOfDay || k == localTimeOfDay }

// compareTimes orders two times of one kind. A time without a zone is in the zone of the other.
func (e *Expression) compareTimes(a, b any) (order int, areTimes bool) {
	right, rightKind := parseTime(b)
	if rightKind == noTime {
		return 0, false
	}
	e.budget.spend(timeUnits) // run notices an exhausted budget
	left, leftKind := parseTime(a)
	switch {
	case leftKind == rightKind:
		return left.Compare(right), true
	case leftKind.isTimestamp() && rightKind.isTimestamp(), leftKind.isTimeOfDay() && rightKind.isTimeOfDay():
		return wallClock(left).Compare(wallClock(right)), true
	}
	return 0, false
}

func wallClock(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.Add(time.Duration(offset) * time.Second)
}

// extendToTimes rewrites the call t if jq's function would misread or refuse a time.
func extendToTimes(t *gojq.Term) {
	switch name := t.Func.Name; name {
	case "fromdate":
		replace(t, &gojq.Query{Left: call(secondsFunction), Op: gojq.OpAlt, Right: queryOf(t)})
	case "sort", "unique", "min", "max":
		choice := &gojq.If{Cond: call(allTimesFunction), Then: call(name+"_by", call(timeKeyFunction)), Else: queryOf(t)}
		*t = gojq.Term{Type: gojq.TermTypeIf, If: choice}
	}
}

// epochSeconds implements secondsFunction.
func epochSeconds(v any, _ []any) any {
	t, kind := parseTime(v)
	if !kind.isTimestamp() && kind != date {
		return nil
	}
	return float64(t.Unix()) + float64(t.Nanosecond())/float64(time.Second)
}

// allTimes implements allTimesFunction.
func allTimes(v any, _ []any) any {
	elements, _ := v.([]any)
	common := noTime
	for _, element := range elements {
		if element == nil {
			continue
		}
		_, kind := parseTime(element)
		if kind == noTime || common != noTime && kind != common {
			return false
		}
		common = kind
	}
	return common != noTime
}

// timeKey implements timeKeyFunction.
func timeKey(v any, _ []any) any {
	t, kind := parseTime(v)
	if kind == noTime {
		return nil
	}
	return []any{float64(t.Unix()), t.Nanosecond()}
}
