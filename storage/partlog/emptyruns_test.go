package partlog

import (
	"testing"

	"sluice/protocol/record"
)

// withLayout appends a batch for each character: 'r' has a record, '.' is empty, and 'M' an empty marker.
func (r *rig) withLayout(layout string) *rig {
	for _, kind := range layout {
		b := batchAt(r.t, 0, 0, 1)
		if kind == 'M' {
			b = controlBatch(r.t, 7, record.EndTxnMarker{})
		}
		if kind != 'r' {
			b = emptied(r.t, b)
		}
		b.SetBaseOffset(r.LogEndOffset())
		r.follow(b)
	}
	return r
}

// doubted has a '?' for each batch that may belong to an empty run, and a '-' for each other one.
func (r *rig) doubted() (marks string) {
	for offset := range r.LogEndOffset() {
		s, err := r.Read(offset, 1, wholeFirstBatch, r.LogEndOffset())
		r.must(err)
		marks += map[bool]string{true: "?", false: "-"}[s.MayHaveEmptyRuns()]
		s.Close()
	}
	return marks
}

// clear reports that the batches in [from, to) have no empty run.
func (r *rig) clear(from, to int64) *rig {
	s, err := r.Read(from, 1<<20, wholeFirstBatch, to)
	r.must(err)
	s.NoteNoEmptyRuns(s.Bytes)
	s.Close()
	return r
}

func TestEmptyRuns_AreKnownFromAppendsAndRecovery(t *testing.T) {
	for layout, want := range map[string]string{
		"rrr": "---", ".r.r.": "-----", "r..r": "--?-", "rMr": "-?-", "r..rrMr": "--????-", "M": "?",
	} {
		r := newRig(t).withLayout(layout)
		expect(t, layout, r.doubted(), want)
		expect(t, layout+" after a crash", r.crashed(nil).doubted(), want)
	}
}

func TestEmptyRuns_AfterARestart(t *testing.T) {
	r := newRig(t).withLayout("rr")
	r.roll()
	r.withLayout("r..")
	r.roll()
	r.withLayout("rr")
	expect(t, "with the manifest", r.restart(nil).doubted(), "--???--")

	r.restart(func() { removeFile(t, r.mem, "/t-0/"+ManifestFile) })
	expect(t, "without it, as Kafka leaves a log", r.withLayout("r").doubted(), "???????-")
	expect(t, "after a read from the middle", r.clear(1, 2).doubted(), "???????-")
	expect(t, "after reads from the start", r.clear(0, 1).clear(1, 2).clear(2, 4).clear(5, 8).doubted(), "----?---")
	expect(t, "after a shorter read", r.clear(0, 1).doubted(), "----?---")
	expect(t, "after another restart", r.restart(nil).doubted(), "--???---")
}

func TestEmptyRuns_AfterATruncation(t *testing.T) {
	r := newRig(t).withLayout("rrrr..")
	r.must(r.TruncateTo(1))
	expect(t, "a new run before the old one", r.withLayout("..").doubted(), "--?")
}

func TestEmptyRuns_InRemoteBatches(t *testing.T) {
	s := RemoteBatches{Content: batchAt(t, 4, 0, 2)}.Slice(newRig(t).Log, 4, 0)
	s.NoteNoEmptyRuns(s.Bytes)
	expect(t, "with batches, and without", []bool{s.MayHaveEmptyRuns(), new(Slice).MayHaveEmptyRuns()}, []bool{true, false})
}

func TestSlice_StartsInBatch(t *testing.T) {
	b := emptied(t, batchAt(t, 4, 0, 2))
	r := newRig(t).follow(b)
	for offset, want := range map[int64]bool{3: false, 4: false, 5: true} {
		local, err := r.Read(offset, 1, wholeFirstBatch, 6)
		r.must(err)
		local.Close()
		remote := RemoteBatches{Content: b}.Slice(r.Log, offset, 0)
		expect(t, offset, []bool{local.StartsInBatch, remote.StartsInBatch}, []bool{want, want})
	}
	expect(t, "without batches", RemoteBatches{}.Slice(r.Log, 5, 0).StartsInBatch, false)
}
