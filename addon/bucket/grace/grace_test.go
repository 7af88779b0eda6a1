package grace

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"sluice/addon/bucket/catalog"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

const testGraceMs = 6400

// TestUpdate runs testdata/*.txt. Segments are letters. A record is stored whenever it must be.
func TestUpdate(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		var r, stored Record
		var sinceMs int64
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "restart" {
				r = stored
				sinceMs = 0
			}
			v, letters := View{GraceMs: testGraceMs, LogStartOffset: NoOffset}, ""
			d.MaybeScanArgs(t, "after", &v.ElapsedMs)
			d.MaybeScanArgs(t, "start", &v.LogStartOffset)
			d.MaybeScanArgs(t, "grace", &v.GraceMs)
			d.MaybeScanArgs(t, "obsolete", &letters)
			for _, letter := range []byte(letters) {
				v.Obsolete = append(v.Obsolete, uuid.UUID{letter})
			}
			r = r.Update(v)
			sinceMs += v.ElapsedMs
			out := []string{fmt.Sprint("start ", r.LogStartOffset)}
			if from, leftMs, found := r.Undoable(); found {
				out = append(out, fmt.Sprintf("undo to %d for %d ms", from, leftMs))
			}
			for _, id := range v.Obsolete {
				if r.Released()[id] {
					out = append(out, fmt.Sprintf("release %c", id[0]))
				}
			}
			if r.MustSave(stored, sinceMs) {
				stored = r
				sinceMs = 0
				out = append(out, "save")
			}
			return strings.Join(out, ", ")
		})
	})
}

// With any deletions and restarts, a segment waits for the whole period, and the record stays small.
func TestUpdate_NeverReleasesEarly(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 1))
		var r, stored Record
		var nowMs, savedMs int64
		v, obsoleteAt, released := View{GraceMs: testGraceMs}, map[uuid.UUID]int64{}, 0
		for i := range 2000 {
			v.ElapsedMs = random.Int64N(30)
			nowMs += v.ElapsedMs
			if random.IntN(200) == 0 {
				r = stored
			}
			if random.IntN(3) == 0 {
				id := uuid.UUID{byte(i), byte(i >> 8)}
				obsoleteAt[id] = nowMs
				v.Obsolete = append(v.Obsolete, id)
				v.LogStartOffset++
			}
			r = r.Update(v)
			if r.MustSave(stored, nowMs-savedMs) {
				stored = r
				savedMs = nowMs
			}
			for over := r.Released(); len(v.Obsolete) > 0 && over[v.Obsolete[0]]; v.Obsolete = v.Obsolete[1:] {
				released++
				if waitedMs := nowMs - obsoleteAt[v.Obsolete[0]]; waitedMs < testGraceMs {
					t.Fatalf("seed %d: released after %d ms", seed, waitedMs)
				}
			}
			if len(r.Deletions) > maxDeletions+2 {
				t.Fatalf("seed %d: %d deletions", seed, len(r.Deletions))
			}
		}
		if released == 0 {
			t.Fatalf("seed %d: nothing was released", seed)
		}
	}
}

func TestRecord_KeepsTheEpochsOfWhatCanComeBack(t *testing.T) {
	history := []catalog.Epoch{{Epoch: 1}, {Epoch: 2, StartOffset: 10}, {Epoch: 3, StartOffset: 50}}
	r := Record{LogStartOffset: 5}.Update(View{GraceMs: testGraceMs, LogStartOffset: 40, History: history})
	rebuilt := func(e record.LeaderEpoch, start int64) []catalog.Epoch {
		return r.History([]catalog.Epoch{{Epoch: e, StartOffset: start}})
	}
	for name, test := range map[string]struct {
		got  []catalog.Epoch
		want string
	}{
		"stored":                      {r.Epochs, "[{1 5} {2 10}]"},
		"an empty log":                {r.History(nil), "[{1 5} {2 10}]"},
		"rebuilt":                     {rebuilt(4, 40), "[{1 5} {2 10} {4 40}]"},
		"rebuilt after a later purge": {rebuilt(4, 41), "[{4 41}]"},
		"the same, in the same epoch": {rebuilt(2, 41), "[{1 5} {2 10}]"},
		"undone in part":              {r.Undo(10).Epochs, "[{1 5}]"},
		"the period is over":          {r.Update(View{ElapsedMs: 2 * testGraceMs, GraceMs: testGraceMs, LogStartOffset: 40}).Epochs, "[]"},
	} {
		if fmt.Sprint(test.got) != test.want {
			t.Errorf("%s: got %v, want %s", name, test.got, test.want)
		}
	}
}
