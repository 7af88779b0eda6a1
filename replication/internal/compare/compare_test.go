package compare

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sluice/protocol/record"
)

// page parses batches of one record each, separated by spaces: "3:a" is a value of the key a at offset 3,
// "3:-a" a tombstone, "3:" a record without a key, and "3:a*" a value in a transaction, which "4:commit" or
// "4:abort" ends. A transaction without a marker counts as committed.
func page(t testing.TB, log string, from, stable int64) Page {
	p := Page{Aborted: map[record.ProducerID][]int64{}, LastStableOffset: stable, HighWatermark: stable}
	first := int64(-1)
	for word := range strings.FieldsSeq(log) {
		number, text, _ := strings.Cut(word, ":")
		offset, _ := strconv.ParseInt(number, 10, 64)
		o, r := record.Unattributed(), record.Record{Value: []byte("v")}
		o.BaseOffset = offset
		key, transactional := strings.CutSuffix(text, "*")
		key, tombstone := strings.CutPrefix(key, "-")
		if key != "" {
			r.Key = []byte(key)
		}
		if strings.HasPrefix(key, "\x00") {
			r.Value = make([]byte, 6)
		}
		if tombstone {
			r.Value = nil
		}
		if transactional && first < 0 {
			first = offset
		}
		if text == "commit" || text == "abort" {
			if text == "abort" && first >= 0 && offset >= from {
				p.Aborted[7] = append(p.Aborted[7], first)
			}
			r, o.Control, first = record.ControlRecord(record.EndTxnMarker{Commit: text == "commit"}, 0), true, -1
		}
		if transactional || o.Control {
			o.ProducerID, o.ProducerEpoch, o.Transactional = 7, 0, true
		}
		b, err := record.NewBuilder(o).Add(r).Build()
		if err != nil {
			t.Fatal(err)
		}
		if offset >= from && offset < stable {
			p.Batches = append(p.Batches, b...)
		}
	}
	return p
}

// run completes a comparison. pageBytes limits each page, but leaves it one batch.
func run(t *testing.T, c *Comparison, pageBytes int, read func(side Side, offset int64) Page) string {
	t.Helper()
	for pages := 0; ; pages++ {
		side, offset, more := c.Next()
		if !more {
			return fmt.Sprint(c.Result())
		}
		p := read(side, offset)
		if len(p.Batches) > 0 {
			p.Batches = p.Batches[:min(len(p.Batches), max(pageBytes, int(record.SizeOf(p.Batches))))]
		}
		if err := c.Add(side, p); err != nil || pages > 100 {
			return fmt.Sprint(err)
		}
	}
}

func TestComparison(t *testing.T) {
	const equal = "[] 0"
	for name, test := range map[string]struct{ local, peer, want string }{
		"equal":                      {"0:a 1:b 9:z", "0:a 1:b 9:z", equal},
		"a superseded value":         {"0:a 1:b 2:a 9:z", "1:b 2:a 9:z", equal},
		"both have older values":     {"0:a 3:b 4:a 9:b", "1:b 2:a 4:a 9:b", equal},
		"a deleted key":              {"0:a 1:-a 9:z", "9:z", equal},
		"an aborted record":          {"0:a* 1:abort 2:b* 3:commit 9:z", "2:b* 3:commit 9:z", equal},
		"two aborts":                 {"0:a* 1:abort 2:b* 3:commit 4:c* 5:abort 9:z", "2:b* 3:commit 9:z", equal},
		"an abort without records":   {"0:abort 2:b* 3:abort 9:z", "9:z", equal},
		"a record without a key":     {"0: 9:z", "9:z", equal},
		"a missed tombstone":         {"0:z 1:a 2:b 9:z", "9:z", "[{0 1 false 0}] 0"},
		"the peer's":                 {"9:z", "0:a 9:z", "[{1 0 false 0}] 0"},
		"one on each side":           {"1:a 9:z", "2:b 9:z", "[{0 1 false 0} {1 2 false 0}] 0"},
		"other keys at one offset":   {"1:a 9:z", "1:b 9:z", "[{0 1 false 0} {1 1 false 0}] 0"},
		"a missed abort":             {"0:a* 2:b* 3:commit 9:z", "2:b* 3:commit 9:z", "[{0 0 false 0}] 0"},
		"a missed commit":            {"0:a* 2:b* 3:abort 9:z", "0:a* 1:commit 9:z", "[{1 0 false 0}] 0"},
		"an aborted later value":     {"0:a 2:a* 3:abort 9:z", "9:z", "[{0 0 false 0}] 0"},
		"a value above the end":      {"0:a 9:z 10:b", "0:a 9:z", equal},
		"a key like a marker":        {"0:\x00\x00\x00\x00* 1:b* 2:abort 9:z", "9:z", equal},
		"only a last local value":    {"0:z 9:a", "0:z 9:", "[{0 9 false 0}] 0"},
		"only a last peer's value":   {"0:z 9:", "0:z 9:a", "[{1 9 false 0}] 0"},
		"the difference at the last": {"8:z 9:a", "8:z 9:-a", "[{0 9 false 0}] 0"},
	} {
		for _, pageBytes := range []int{1, 150, 1 << 20} {
			got := run(t, New(0), pageBytes, func(side Side, offset int64) Page {
				return page(t, []string{test.local, test.peer}[side], offset, 10)
			})
			if got != test.want {
				t.Errorf("%s, in pages of %d bytes: %s, want %s", name, pageBytes, got, test.want)
			}
		}
	}
}

// The peer compacts in favor of a record that is written after the comparison has begun.
func TestComparison_LogsGrowMeanwhile(t *testing.T) {
	pages := 0
	got := run(t, New(0), 1, func(side Side, offset int64) Page {
		if pages++; pages <= 2 {
			return page(t, "0:z 1:a 2:b", offset, 3)
		}
		return page(t, []string{"0:z 1:a 2:b 3:a 4:c 5:d", "0:z 2:b 3:a 5:d"}[side], offset, 6)
	})
	if got != "[] 0" { // offset 4 is for the next comparison
		t.Error(got)
	}
}

func TestComparison_EndsAlthoughTheLogsGrow(t *testing.T) {
	log := "0:a"
	for offset := 1; offset < 300; offset++ {
		log += fmt.Sprintf(" %d:z", offset)
	}
	for peer, want := range map[string]string{log: "[] 0", log[4:]: "[{0 0 false 0}] 0"} {
		stable := int64(2)
		got := run(t, New(0), 1, func(side Side, offset int64) Page {
			stable++
			return page(t, []string{log, peer}[side], offset, stable)
		})
		if got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestComparison_RunsOutOfRoom(t *testing.T) {
	for from, want := range map[int64]string{0: "[] 2", 2: "[{0 2 false 0}] 0"} {
		c := New(from)
		c.room = 2
		got := run(t, c, 1, func(side Side, offset int64) Page {
			return page(t, []string{"0:a 1:b 2:c 3:a 4:b", "3:a 4:b"}[side], offset, 5)
		})
		if got != want {
			t.Errorf("from offset %d: %s, want %s", from, got, want)
		}
	}
}

func TestComparison_LastStableOffsets(t *testing.T) {
	behind := ErrBehind.Error()
	for name, test := range map[string]struct {
		stable, highWatermark, start, peerStart int64
		want                                    string
	}{
		"behind":                     {2, 2, 0, 0, behind},
		"waits for a marker":         {2, 4, 0, 0, behind},
		"has missed it":              {2, 5, 0, 0, "[{0 2 true 5}] 0"},
		"has missed the first":       {0, 5, 0, 0, "[{0 0 true 5}] 0"},
		"after the start":            {2, 5, 1, 1, "[{0 2 true 5}] 0"},
		"at its start":               {2, 5, 2, 0, behind},
		"at the start of the peer's": {2, 5, 0, 2, behind},
	} {
		got := run(t, New(max(test.start, test.peerStart)), 1, func(side Side, offset int64) Page {
			p := page(t, "0:a 1:b 2:c 4:d", offset, []int64{test.stable, 5}[side])
			p.HighWatermark, p.LogStartOffset = []int64{test.highWatermark, 5}[side], []int64{test.start, test.peerStart}[side]
			return p
		})
		if got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}

// Compaction has removed the last batches before a transaction that is open on both replicas.
func TestComparison_GapBeforeTheLastStableOffset(t *testing.T) {
	c := New(0)
	read := func(side Side, offset int64) Page {
		return page(t, []string{"0:a 1:b* 2:abort 3:z", "0:a 3:z"}[side], offset, 3)
	}
	for _, want := range []string{ErrBehind.Error(), "[] 0"} {
		if got := run(t, c, 1, read); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

func TestDifference_Holds(t *testing.T) {
	value, open := Difference{Offset: 3}, Difference{Offset: 3, Open: true, CommittedEnd: 9}
	at3 := func(log string, stable int64) Page { return page(t, log, 3, stable) }
	damaged := at3("3:a", 9)
	damaged.Batches[len(damaged.Batches)-2] ^= 1
	stuck := func(stable, highWatermark int64) Page {
		return Page{LastStableOffset: stable, HighWatermark: highWatermark}
	}
	for name, test := range map[string]struct {
		d          Difference
		own, other Page
		want       string
	}{
		"only here":             {value, at3("3:a", 9), at3("4:b", 9), "true <nil>"},
		"nothing there":         {value, at3("3:a", 9), at3("4:commit", 9), "true <nil>"},
		"on both":               {value, at3("3:a", 9), at3("3:a", 9), "false <nil>"},
		"compacted since":       {value, at3("4:a", 9), at3("5:b", 9), "false <nil>"},
		"aborted":               {value, at3("3:a* 4:abort", 9), at3("5:b", 9), "false <nil>"},
		"the other is behind":   {value, at3("3:a", 9), at3("", 3), "false " + ErrBehind.Error()},
		"damaged":               {value, damaged, at3("4:b", 9), "false " + errDamaged.Error()},
		"still open":            {open, stuck(3, 9), stuck(9, 9), "true <nil>"},
		"ended":                 {open, stuck(9, 9), stuck(9, 9), "false <nil>"},
		"being copied":          {open, stuck(3, 8), stuck(9, 9), "false <nil>"},
		"open on the other too": {open, stuck(3, 9), stuck(3, 9), "false <nil>"},
	} {
		if got := strings.TrimSpace(fmt.Sprintln(test.d.Holds(test.own, test.other))); got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}

func TestPage_WithoutAborted(t *testing.T) {
	p := page(t, "0:a* 1:b 2:abort 3:c* 4:commit 5:d* 6:abort", 0, 9)
	p.Batches = p.Batches[:len(p.Batches)-5]
	rest, counts := p.WithoutAborted(), ""
	for {
		b, after, err := record.Split(rest)
		if err != nil {
			break
		}
		counts += fmt.Sprintf("%d:%d ", b.LastOffset(), b.Count())
		rest = after
	}
	if counts != "0:0 1:1 2:1 3:1 4:1 5:0 " || len(rest) == 0 || !bytes.HasSuffix(p.Batches, rest) {
		t.Errorf("records by offset: %s, and then %d bytes", counts, len(rest))
	}
}

func TestPage_LargeBatchIsDecodedInParts(t *testing.T) {
	builder := record.NewBuilder(record.Unattributed())
	for range maxEntries + 5 {
		builder.Add(record.Record{Key: []byte("k")})
	}
	b, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	var filter record.Filter
	p := Page{Batches: slices.Concat(b, page(t, fmt.Sprint(maxEntries+5, ":a"), 0, 1<<20).Batches)}
	first, next, firstErr := p.entries(&filter, 0)
	second, end, secondErr := p.entries(&filter, next)
	if err := errors.Join(firstErr, secondErr); err != nil || len(first) != maxEntries || len(second) != 6 || end != maxEntries+6 {
		t.Errorf("%d and %d entries, up to offset %d: %v", len(first), len(second), end, err)
	}
}

func FuzzPage(f *testing.F) {
	f.Add(page(f, "0:a* 1:abort 2:b 3:-b", 0, 9).Batches)
	f.Fuzz(func(t *testing.T, batches []byte) {
		found, _, err := Page{Batches: batches, Aborted: map[record.ProducerID][]int64{7: {0}}}.entries(new(record.Filter), 1)
		if err == nil && slices.ContainsFunc(found, func(e entry) bool { return e.offset < 1 }) {
			t.Fatalf("entries below the offset: %v", found)
		}
	})
}

// A comparison reads each page once, and reads on only to explain a value.
func TestComparison_Pages(t *testing.T) {
	for local, want := range map[string]string{
		"0:a 1:b 2:c": "0@0 1@0 0@1 1@1 0@2 1@2 ",
		"1:b 2:c":     "0@0 1@0 1@1 0@2 1@2 0@3 1@3 ",
	} {
		got := ""
		run(t, New(0), 1, func(side Side, offset int64) Page {
			got += fmt.Sprintf("%d@%d ", side, offset)
			return page(t, []string{local, "0:a 1:b 2:c"}[side], offset, 3)
		})
		if got != want {
			t.Errorf("with %s: pages %s, want %s", local, got, want)
		}
	}
}

func TestComparison_ValuesAfterTheFirstEndAreForTheNext(t *testing.T) {
	pages := 0
	got := run(t, New(0), 1, func(side Side, offset int64) Page {
		pages++
		return page(t, []string{"0:a 1:z 2:b 3:a", "1:z 3:a"}[side], offset, []int64{2, 4}[min(pages/3, 1)])
	})
	if got != "[] 0" {
		t.Error(got)
	}
}

// A replica that restarts can report a lower last stable offset than the one at which the comparison is to end.
func TestComparison_BothSidesFallBack(t *testing.T) {
	pages := 0
	got := run(t, New(0), 1, func(_ Side, offset int64) Page {
		pages++
		return page(t, "0:a 1:b 2:c", offset, []int64{3, 1}[min(pages/2, 1)])
	})
	if got != ErrBehind.Error() {
		t.Error(got)
	}
}

func TestComparison_StaysBehind(t *testing.T) {
	c := New(0)
	for _, stable := range []int64{1, 1, 1, 3} {
		got := run(t, c, 1, func(side Side, offset int64) Page { return page(t, "0:a 1:b 2:c", offset, []int64{stable, 3}[side]) })
		if behind := got == ErrBehind.Error(); behind != (stable == 1) || !behind && got != "[] 0" {
			t.Errorf("with a last stable offset of %d: %s", stable, got)
		}
	}
}

func TestPage_Entries(t *testing.T) {
	wrongMagic, unreadable := page(t, "0:a 1:b", 0, 9), page(t, "0:a 1:b", 0, 9)
	wrongMagic.Batches[16] = 9
	first := record.Batch(unreadable.Batches[:record.SizeOf(unreadable.Batches)])
	first[record.HeaderBytes] = 0x7e // the record's length
	binary.BigEndian.PutUint32(first[17:], crc32.Checksum(first[21:], crc32.MakeTable(crc32.Castagnoli)))
	// A transaction whose marker has expired looks like a part of the producer's next.
	merged := page(t, "0:a* 1:commit 2:b* 3:abort 4:c*", 0, 9)
	merged.Aborted[7] = []int64{0}
	idempotent, err := record.NewBuilder(record.BuilderOptions{ProducerID: 7}).Add(record.Record{Key: []byte("k")}).Build()
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		page Page
		want string
	}{
		"a wrong header":          {wrongMagic, "[] true"},
		"an unreadable record":    {unreadable, "[] true"},
		"a commit in an abort":    {merged, "[4] false"},
		"outside its transaction": {Page{Batches: idempotent, Aborted: merged.Aborted}, "[0] false"},
	} {
		found, _, err := test.page.entries(new(record.Filter), 0)
		offsets := []int64{}
		for _, e := range found {
			offsets = append(offsets, e.offset)
		}
		if got := fmt.Sprint(offsets, err != nil); got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}
