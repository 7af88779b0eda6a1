package recordcsv

import (
	"bytes"
	"encoding/csv"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordjson"
	"sluice/internal/textfile"
)

// Gnumeric removes the first apostrophe of each cell, and saves a time without one in its own format.
func TestRoundTripThroughGnumeric(t *testing.T) {
	for _, text := range []string{"00123", "=1+1", "'=1+1", "'abc", "'", "''x", "'123", "a'", "a;'=b"} {
		r := &kgo.Record{Key: []byte(text), Value: []byte(text), Timestamp: time.UnixMilli(1767225600123).UTC()}
		w := Writer{Spreadsheet: true}
		file, _ := w.AppendHeader(nil)
		file, err := w.Append(file, recordjson.Decoded{Record: r})
		if err != nil {
			t.Fatal(err)
		}
		rows, err := csv.NewReader(bytes.NewReader(file)).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		for i, cell := range rows[1] {
			rows[1][i] = strings.TrimPrefix(cell, "'")
			if at, err := time.Parse(time.RFC3339, cell); err == nil {
				rows[1][i] = at.Format("2006/01/02 15:04:05.000")
			}
		}
		rows[0] = recordColumns // without the byte order mark
		var saved bytes.Buffer
		if err := csv.NewWriter(&saved).WriteAll(rows); err != nil {
			t.Fatal(err)
		}
		back, err := NewReader(textfile.NewReader(&saved), Options{KeepPartition: true}).Read()
		if err != nil || !reflect.DeepEqual(back.Record, r) {
			t.Errorf("%q became %+v (%v)", text, back.Record, err)
		}
	}
}
