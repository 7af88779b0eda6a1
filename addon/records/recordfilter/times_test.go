package recordfilter

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFiltersUnderstandWhatDecodersPrint(t *testing.T) {
	for value, truths := range map[string][]string{
		`"2026-01-31T10:00:00.25Z"`: {
			`.value == "2026-01-31T10:00:00.250Z"`,
			`.value > "2026-01-31T10:00:00Z"`,
			`.value > "2026-01-31T11:00:00+02:00"`,
			`.value | IN("2026-01-31T12:00:00.25+02:00")`,
			`.value | fromdate == 1769853600.25`,
			`.value < "2026-01-31 11:00:00" and .value < "2026-01-31 10:01"`,
			`.value > "2026-01-31T11:00:00+0200" and .value > "2026-01-31T11:00+02"`,
			`.value > "2026-01-31T10:00Z"`,
			`.value < "2026-01-31 11:00:00 UTC"`,
			`.value == "2026-01-31 08:00:00.250000000 -02:00"`,
			`.value > "2026-01-31" and .value < "2026-01-31T10:01" and .value < "2026-02"`,
		},
		`"2026-01-31T10:00:00+02:00"`: {`.value > "2026-01-31T09:00:00"`, `.value <= "2026-01-31T10:00:00"`},
		`"2026-01-31T10:00:00+0200"`:  {`.value | fromdate == 1769846400`},
		`"2026-01-31T10:00:00.5"`:     {`.value == "2026-01-31T10:00:00.500"`, `.value | fromdate == 1769853600.5`},
		`"2026-01-31"`:                {`.value | fromdate | todate == "2026-01-31T00:00:00Z"`},
		`"10:00:00.5"`:                {`.value == "10:00:00.500"`, `.value | isempty(fromdate?)`},
		`"10:00:00"`:                  {`.value != "10:00"`, `.value >= "10:00"`, `.value != "10:00 am"`},
		`"10:00:00.5Z"`:               {`.value > "10:00:00Z"`, `.value == "12:00:00.50+02:00"`},
		`"10:00:00+02:00"`:            {`.value == "10:00:00"`, `.value < "09:00:00Z"`},
		`"09:00-17:00"`:               {`.value != "10:00-16:00"`},
		`"10.500s"`:                   {`.value == "10.5s"`, `.value > "9s"`, `.value != "010.5s"`, `.value != "1970-01-01T00:00:10.5Z"`},
		`"-0.5s"`:                     {`.value < "-0.25s"`, `.value > "-1s"`, `.value != "-0.5000000001s"`},
		`"Infinity"`:                  {`.value > 1e300`, `.value > 9007199254740993`, `.value == "Infinity"`},
		`"-Infinity"`:                 {`.value < 0`},
		`"NaN"`:                       {`.value < 0 or .value >= 0 or 0 > .value | not`, `.value != 0`, `.value == "NaN"`},

		`["2026-01-31T10:00:00.25Z","2026-01-31T10:00:00Z"]`: {`.value | max == .[0] and min == .[1] and sort == reverse and unique == reverse`},

		`["10s",null,"9s"]`: {`.value | sort == [null,"9s","10s"]`},
		`["10s","9s","a"]`:  {`.value | sort == .`},
		`["10:00:00","0s"]`: {`.value | sort == reverse`},
	} {
		for _, filter := range truths {
			if got := outcomeOf(t, compile(t, filter), &kgo.Record{Value: []byte(value)}); got != "true" {
				t.Errorf("%s on %s: got %s", filter, value, got)
			}
		}
	}
}
