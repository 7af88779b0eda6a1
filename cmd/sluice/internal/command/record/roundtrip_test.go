package record

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
)

// What consume prints in any exact format, produce reads as the same records, also after a detour through
// any other.
func TestRecordsSurviveEachPairOfFormats(t *testing.T) {
	const layout = `%p %d %K{big32}%k%V{big32}%v%H{big32}%h{%K{big32}%k%V{big32}%v}`
	formats := []struct {
		out consumeFlags
		in  inputOptions
	}{
		{consumeFlags{format: formatJSON}, inputOptions{json: true, keepPartition: true}},
		{consumeFlags{format: formatCSV, columns: []string{".key"}}, inputOptions{csv: true, keepPartition: true}},
		{consumeFlags{format: formatCSV, spreadsheet: true}, inputOptions{csv: true, keepPartition: true}},
		{consumeFlags{format: formatText, layout: layout}, inputOptions{layout: layout}},
	}
	through := func(format int, records []*kgo.Record) (back []*kgo.Record) {
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		p, err := newPrinter(cmd, nil, formats[format].out)
		var file []byte
		for i := 0; err == nil && i < len(records); i++ {
			file, _, err = p.append(t.Context(), file, records[i])
		}
		next, openErr := formats[format].in.open(bytes.NewReader(file))
		if err := errors.Join(err, openErr); err != nil {
			t.Fatal(err)
		}
		for r, err := next(); !errors.Is(err, io.EOF); r, err = next() {
			if err != nil {
				t.Fatalf("%q: %v", file, err)
			}
			back = append(back, r.Record)
		}
		return back
	}
	random := rand.New(rand.NewPCG(5, 1))
	pieces := []string{"0", "7", "e", ".", "-", "=", "'", `"`, ",", ";", "|", " ", "\n", "\r", "\x00", "\xff", "\ufeff", "true", "null", "{", "😀"}
	for range 400 {
		first, second := random.IntN(len(formats)), random.IntN(len(formats))
		hasNull := formats[first].in.layout == "" && formats[second].in.layout == "" // a layout writes null as empty
		data := func() (b []byte) {
			if hasNull && random.IntN(5) == 0 {
				return [][]byte{nil, {}}[random.IntN(2)]
			}
			for range 1 + random.IntN(4) {
				b = append(b, pieces[random.IntN(len(pieces))]...)
			}
			return b
		}
		records := make([]*kgo.Record, 1+random.IntN(4))
		for i := range records {
			records[i] = &kgo.Record{Partition: random.Int32N(3), Key: data(), Value: data(), Timestamp: time.UnixMilli(1767225600000 + random.Int64N(1e9))}
			for range random.IntN(3) {
				records[i].Headers = append(records[i].Headers, kgo.RecordHeader{Key: string(data()), Value: data()})
			}
		}
		describe := func(records []*kgo.Record) (lines []string) {
			for _, r := range records {
				lines = append(lines, fmt.Sprintf("%d %d %#v %#v %#v", r.Partition, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers))
			}
			return lines
		}
		if got, want := describe(through(second, through(first, records))), describe(records); !slices.Equal(got, want) {
			t.Fatalf("through the formats %d and %d:\ngot  %q\nwant %q", first, second, got, want)
		}
	}
}
