package units

import (
	"strconv"
	"strings"
	"testing"
)

func TestConfig(t *testing.T) {
	const refused = "refused"
	for pair, want := range map[string]string{
		"retention.ms=7d": "604800000", "retention.ms=7 d": "604800000", "retention.ms=-1": "-1", "retention.ms=7w": refused,
		"retention.ms=500us": refused, "log.retention.hours=7d": "168", "log.retention.hours=90m": refused,
		"segment.bytes=1GiB": "1073741824", "segment.bytes=1.5 MB": "1500000", "segment.bytes=1.1KiB": "1126",
		"segment.bytes=010KiB": "10240", "segment.bytes=1G": refused, "segment.bytes=1Mb": refused, "segment.bytes=1.5B": refused,
		"segment.bytes=9000000TiB": refused, "segment.bytes=7d": refused, "retention.ms=1MB": refused,
		"producer_byte_rate=10MiB": "10485760", "producer_byte_rate=10e6": "10e6", "sluice.scrub.bytes.per.second=1kB": "1000",
		"ssl.key.password=7d": "7d", "sasl.enabled.mechanisms=7d": "7d", "=": "",
	} {
		key, text, _ := strings.Cut(pair, "=")
		got, err := Config(key, text)
		if err != nil {
			got = refused
		}
		if got != want {
			t.Errorf("%s: %s, %v; want %s", pair, got, err, want)
		}
	}
}

func FuzzParseSize(f *testing.F) {
	for _, text := range []string{"0", "1.5 GiB", "9223372036854775807", "9223372036854775808"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseSize(text)
		if want, plainErr := strconv.ParseInt(text, 10, 64); got < 0 || err == nil && plainErr == nil && got != want {
			t.Errorf("%q is read as %d", text, got)
		}
	})
}
