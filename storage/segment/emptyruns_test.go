package segment

import (
	"testing"

	"sluice/protocol/record"
)

func TestEmptyRuns(t *testing.T) {
	build := func(control bool) record.Batch {
		b, err := record.NewBuilder(record.BuilderOptions{Control: control}).Add(record.Record{}).Build()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	marker, _, err := new(record.Filter).Apply(nil, build(true), record.Retention{Keep: func(record.View) bool { return false }, KeepEmpty: true})
	if err != nil {
		t.Fatal(err)
	}
	// Each batch takes one position.
	s, kinds := new(Segment), map[rune]record.Batch{'r': build(false), '.': record.EmptyBatch(0), 'M': marker}
	write := func(position int64, layout string) {
		for i, kind := range layout {
			s.emptyRuns.note(kinds[kind], position+int64(i), position+int64(i)+1)
		}
	}
	check := func(what, want string) {
		t.Helper()
		for position, mark := range want {
			if s.MayHaveEmptyRuns(int64(position), int64(position)+1) != (mark == '?') {
				t.Errorf("%s: position %d does not match %s", what, position, want)
			}
		}
	}
	write(0, "r.r..rMr")
	check("after appends", "----???-")
	s.NoteNoEmptyRuns(5, 6)
	s.NoteNoEmptyRuns(0, 2)
	check("after reads beside the range's start", "----???-")
	write(1, "M")
	check("after a truncation", "-??????-")
	s.NoteNoEmptyRuns(1, 7)
	check("after a read of the range", "--------")
	write(7, "rM")
	check("after another run", "--------?")
}
