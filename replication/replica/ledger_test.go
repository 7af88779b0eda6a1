package replica

import (
	"bytes"
	"fmt"
	"testing"

	"sluice/replication/internal/withhold"
	"sluice/storage/partlog"
)

func TestLedger_ReportsOnlyWhatIsNotAccepted(t *testing.T) {
	for gap, want := range map[offsetRange]string{
		{10, 20}: "",
		{12, 18}: "",
		{0, 10}:  "d/lost is missing or incomplete: offsets 0 to 9 are gone",
		{0, 20}:  "d/lost is missing or incomplete: offsets 0 to 9 are gone",
		{10, 40}: "d/00000000000000000020.log is missing or incomplete: offsets 20 to 29 are gone",
		{40, 50}: "d/lost is missing or incomplete: offsets 40 to 49 are gone",
	} {
		l := ledger{Accepted: []offsetRange{{10, 20}, {30, 40}}}
		l.addGap(withhold.Damaged, partlog.Gap{File: "d/lost", From: gap.From, To: gap.To})
		if l.Reason != want || (l.GapOffset == nil) != (want == "") {
			t.Errorf("%v: %+v, want %q", gap, l, want)
		}
	}
}

func TestLedger_Format(t *testing.T) {
	l := ledger{Accepted: []offsetRange{{10, 20}, {50, 60}}}.settled([]offsetRange{{30, 40}, {10, 25}, {25, 27}}).endingAt(55)
	if got, want := string(l.encode()), `{"accepted":[{"from":10,"to":27},{"from":30,"to":40}]}`+"\n"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	const version2 = `{"doubt":3,"reason":"r","gap_offset":7,"accepted_to":5}` + "\n"
	if old := parseLedger("f", []byte(version2)); string(old.encode()) != version2 || *old.GapOffset != 7 {
		t.Errorf("%s is read as %+v", version2, old)
	}
	for _, invalid := range []string{"", `{"doubt":4}`, `{"gap_offset":-1}`, `{"accepted":[{"from":2,"to":2}]}`, `{"accepted":[{"from":5,"to":9},{"from":1,"to":2}]}`} {
		if got := parseLedger("f", []byte(invalid)); fmt.Sprint(got.Doubt, got.Reason, got.Accepted) != "3f is corrupt[]" {
			t.Errorf("%q is read as %+v", invalid, got)
		}
	}
}

func FuzzParseLedger(f *testing.F) {
	f.Add([]byte(`{"doubt":2,"reason":"r","gap_offset":7,"accepted":[{"from":1,"to":2}],"accepted_to":5}`))
	f.Fuzz(func(t *testing.T, content []byte) {
		l := parseLedger("f", content)
		encoded := l.encode()
		if !l.valid() || encoded != nil && !bytes.Equal(parseLedger("f", encoded).encode(), encoded) {
			t.Errorf("%q is read as %+v", content, l)
		}
	})
}
