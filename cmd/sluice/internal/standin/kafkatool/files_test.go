package kafkatool

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestParseOffsetsCSV(t *testing.T) {
	for text, want := range map[string]string{
		"t,0,5\n\n t , 1 , 6 \n,,\n": "map[g:map[t:map[0:5 1:6]]] <nil>",
		"\"a,b\",t,0,5":              "map[a,b:map[t:map[0:5]]] <nil>",
		"topic,partition,offset":     "line 1: the partition",
		"t,0,5\nt;1;6":               "line 2: want GROUP,TOPIC",
		"t,0,5\nt,0,6":               "line 2: t-0 has another offset",
		"t;0;5;\rt;1;6;":             "map[g:map[t:map[0:5 1:6]]] <nil>",
		"t\t0\t5":                    "map[g:map[t:map[0:5]]] <nil>",
		"t,-1,5":                     "must be integers",
	} {
		if got := fmt.Sprint(parseOffsetsCSV([]byte(text), "g")); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

// Whatever --export writes, --from-file reads back; and no text makes the parser panic.
func FuzzOffsetsCSV(f *testing.F) {
	f.Add("a,\"b", int64(7))
	f.Fuzz(func(t *testing.T, group string, offset int64) {
		_, _ = parseOffsetsCSV([]byte(group), "g")
		if strings.Contains(group, "\r\n") { // CSV has one form of line end
			return
		}
		var text bytes.Buffer
		if err := csv.NewWriter(&text).WriteAll([][]string{{group, "t", "1", fmt.Sprint(offset)}}); err != nil {
			t.Fatal(err)
		}
		tables, err := parseOffsetsCSV(text.Bytes(), "")
		if got, ok := tables[strings.TrimSpace(group)]["t"][1]; !ok || got != offset {
			t.Fatalf("%q: got %v, %v", &text, tables, err)
		}
	})
}

func TestParseDateTime(t *testing.T) {
	want := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, clock := range []string{"03:04:05.000", "03:04:05Z", "05:04:05.000+02", "08:34:05.000+0530", "02:04:05.000-01:00"} {
		if got, err := parseDateTime("2026-01-02T" + clock); !got.Equal(want) {
			t.Errorf("%s: got %v, %v", clock, got, err)
		}
	}
}
