package avro

import (
	"encoding/hex"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"sluice/addon/registry/schema/jsontree"
)

// logical is a type's logical type. The zero value stands for none, or an unknown or invalid one,
// which the specification says to ignore.
type logical struct {
	// Dates, times and timestamps count units since 1970.
	layout string
	unit   time.Duration

	precision, scale int // a decimal has a positive precision
	isUUID           bool
}

const (
	day         = 24 * time.Hour
	timeLayout  = "15:04:05.999999999"
	localLayout = "2006-01-02T15:04:05.999999999"
)

var timeTypes = []struct {
	name   string
	kind   kind
	layout string
	unit   time.Duration
}{
	{"date", kindInt, time.DateOnly, day},
	{"time-millis", kindInt, timeLayout, time.Millisecond},
	{"time-micros", kindLong, timeLayout, time.Microsecond},
	{"timestamp-millis", kindLong, time.RFC3339Nano, time.Millisecond},
	{"timestamp-micros", kindLong, time.RFC3339Nano, time.Microsecond},
	{"timestamp-nanos", kindLong, time.RFC3339Nano, time.Nanosecond},
	{"local-timestamp-millis", kindLong, localLayout, time.Millisecond},
	{"local-timestamp-micros", kindLong, localLayout, time.Microsecond},
	{"local-timestamp-nanos", kindLong, localLayout, time.Nanosecond},
}

func logicalType(n *node, object *jsontree.Value) logical {
	name := optionalString(object, "logicalType")
	if name == nil {
		return logical{}
	}
	for _, t := range timeTypes {
		if t.name == name.Text && t.kind == n.kind {
			return logical{layout: t.layout, unit: t.unit}
		}
	}
	if name.Text == "decimal" && (n.kind == kindBytes || n.kind == kindFixed && n.size <= maxDecimalDigits) {
		precision, scale := wholeNumber(object.Get("precision")), wholeNumber(object.Get("scale"))
		if scale >= 0 && scale <= precision && precision <= maxDecimalDigits {
			return logical{precision: precision, scale: scale}
		}
	}
	return logical{isUUID: name.Text == "uuid" && n.kind == kindFixed && n.size == 16}
}

// wholeNumber returns 0 for an absent value, and -1 for one that is no whole number.
func wholeNumber(v *jsontree.Value) int {
	if v == nil {
		return 0
	}
	number, err := strconv.Atoi(v.Text)
	if err != nil {
		return -1
	}
	return number
}

// formatTime returns a count of units as text, or false if the layout cannot express it.
func (l logical) formatTime(count int64) (string, bool) {
	var t time.Time
	if l.unit == day {
		t = time.Unix(count*int64(day/time.Second), 0)
	} else {
		perSecond := int64(time.Second / l.unit)
		t = time.Unix(count/perSecond, count%perSecond*int64(l.unit))
	}
	t = t.UTC()
	if t.Year() < 0 || t.Year() > 9999 || l.layout == timeLayout && (count < 0 || count >= int64(day/l.unit)) {
		return "", false
	}
	return t.Format(l.layout), true
}

func (l logical) parseTime(v *jsontree.Value) (int64, error) {
	t, err := time.Parse(l.layout, v.Text)
	if err != nil {
		example := time.Date(2025, time.January, 31, 12, 30, 0, 0, time.UTC).Format(l.layout)
		return 0, fmt.Errorf("expected a number or a string such as %q, got %s", example, v.Describe())
	}
	if l.layout == timeLayout {
		t = t.AddDate(1970, 0, 0)
	}
	if l.unit == day {
		return t.Unix() / int64(day/time.Second), nil
	}
	if t.Nanosecond()%int(l.unit) != 0 {
		return 0, fmt.Errorf("%s is more precise than the type's unit, %s", v.Describe(), l.unit)
	}
	count := big.NewInt(t.Unix())
	count.Mul(count, big.NewInt(int64(time.Second/l.unit)))
	count.Add(count, big.NewInt(int64(t.Nanosecond())/int64(l.unit)))
	if !count.IsInt64() {
		return 0, fmt.Errorf("%s is outside the type's range", v.Describe())
	}
	return count.Int64(), nil
}

func formatUUID(data []byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", data[:4], data[4:6], data[6:8], data[8:10], data[10:])
}

func parseUUID(text string) ([]byte, bool) {
	data, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	return data, err == nil && len(data) == 16
}
