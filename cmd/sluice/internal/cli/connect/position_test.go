package connect

import (
	"testing"
	"time"

	"sluice/client/offsets"
	"sluice/cmd/sluice/internal/cli/exit"
)

// TestParsePosition reads every way of writing a position, at noon of New Year's Day in a zone an hour east.
func TestParsePosition(t *testing.T) {
	zone := time.FixedZone("east", 3600)
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, zone)
	ms := func(t time.Time) Position { return offsets.AtTime(t.UnixMilli()) }
	for _, test := range []struct {
		text string
		want Position
	}{
		{"beginning", Beginning}, {"start", Beginning}, {"earliest", Beginning},
		{"end", End}, {"latest", End},
		{"0", offsets.AtOffset(0)}, {"9223372036854775807", offsets.AtOffset(1<<63 - 1)},
		{"-1", offsets.BeforeEnd(1)}, {"-100", offsets.BeforeEnd(100)},
		{"@0", offsets.AtTime(0)}, {"@1767225600000", offsets.AtTime(1767225600000)},
		{"15m", ms(now.Add(-15 * time.Minute))}, {"0s", ms(now)}, {"7d", ms(now.AddDate(0, 0, -7))},
		{"-0", offsets.BeforeEnd(0)}, {"010", offsets.AtOffset(10)},
		{"2025-12-31T23:00:00Z", ms(time.Date(2025, 12, 31, 23, 0, 0, 0, time.UTC))},
		{"2025-12-31T23:00:00.5+02:00", ms(time.Date(2025, 12, 31, 21, 0, 0, 5e8, time.UTC))},
		{"2025-12-31", ms(time.Date(2025, 12, 31, 0, 0, 0, 0, zone))},
		{"2025-12-31 08:30", ms(time.Date(2025, 12, 31, 8, 30, 0, 0, zone))},
		{"2025-12-31T08:30:15", ms(time.Date(2025, 12, 31, 8, 30, 15, 0, zone))},
	} {
		if got, err := ParsePosition(test.text, now); err != nil || got != test.want {
			t.Errorf("%s: %v, %v; want %v", test.text, got, err, test.want)
		}
	}
	for _, text := range []string{"", "yesterday", "-15m", "@-1", "@", "1.5", "9223372036854775808", "2026-13-01", "1960-01-01",
		"+1", "+5m", "--1", "@+1", "@1767225600", "@1767225600000000", "@1767225600000000000"} {
		if got, err := ParsePosition(text, now); exit.Code(err) != exit.Usage {
			t.Errorf("%q: %v, %v; want a usage error", text, got, err)
		}
	}
}
