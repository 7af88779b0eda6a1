package timespan

import (
	"math/rand/v2"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestParse(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0": 0, "500us": 500 * time.Microsecond, "1h30m": 90 * time.Minute, "7d": 7 * day, "7d1h": 7*day + time.Hour,
		"1.5d": 36 * time.Hour, "7 d": 7 * day, "5 min": 5 * time.Minute, "250 ms": 250 * time.Millisecond,
	} {
		if got, err := Parse(text); got != want || err != nil {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "7", "d", "-1d", "-5m", "1d-1h", "1h1d", "1 5s", "1w", "1M", "106752d", "106751d24h"} {
		if got, err := Parse(text); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}

func TestFormat_IsReadBack(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		unit := []time.Duration{time.Millisecond, time.Second, time.Minute, time.Hour, 24 * time.Hour}[random.IntN(5)]
		want := time.Duration(random.IntN(100_000)) * unit
		if got, err := ParseSetting(Format(want)); got != want || err != nil {
			t.Fatalf("%v is printed as %s and read as %v, %v", want, Format(want), got, err)
		}
	}
}

func TestParseTime_WhenTheClocksChange(t *testing.T) {
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"2026-03-29 01:59": "2026-03-29T00:59:00Z", "2026-03-29 02:30": "", "2026-03-29 03:00": "2026-03-29T01:00:00Z",
		"2026-10-25 01:59": "2026-10-24T23:59:00Z", "2026-10-25 02:30": "", "2026-10-25 03:00:00.25": "2026-10-25T02:00:00.25Z",
		"2026-10-25T02:30:00+02:00": "2026-10-25T00:30:00Z",
	} {
		at, err := ParseTime(text, time.Unix(0, 0).In(zone))
		if got := at.UTC().Format(time.RFC3339Nano); (err != nil) != (want == "") || err == nil && got != want {
			t.Errorf("%s: %s, %v; want %q", text, got, err, want)
		}
	}
}

// FuzzParse holds Parse to Go's reading of every duration that is not negative.
func FuzzParse(f *testing.F) {
	for _, text := range []string{"1h2m3.5s", "7d1h", "5 min", "@1767225600000", "2026-01-31 15:04"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = ParseTime(text, time.Unix(0, 0))
		got, err := Parse(text)
		if want, goErr := time.ParseDuration(text); got < 0 || goErr == nil && want >= 0 && (err != nil || got != want) {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	})
}
