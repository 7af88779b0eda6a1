package plan

import "testing"

func TestFindUnreadable(t *testing.T) {
	lost, kept := func(from, to int64) Copy { return Copy{from, to, false, false} }, func(from, to int64) Copy { return Copy{from, to, true, false} }
	for name, c := range map[string]struct {
		copies       []Copy
		start, local int64
		want         Unreadable
	}{
		"nothing is lost":                 {[]Copy{kept(0, 10)}, 0, 10, Unreadable{}},
		"the leader has the records":      {[]Copy{lost(0, 10)}, 0, 0, Unreadable{}},
		"they had been deleted":           {[]Copy{lost(0, 10), kept(20, 30)}, 10, 30, Unreadable{}},
		"another copy has them":           {[]Copy{lost(0, 10), kept(0, 10)}, 0, 10, Unreadable{}},
		"everything remote is lost":       {[]Copy{lost(10, 20), lost(0, 10), lost(20, 30)}, 5, 20, Unreadable{SkipTo: 20}},
		"the oldest segment is lost":      {[]Copy{kept(10, 20), lost(0, 10)}, 0, 20, Unreadable{SkipTo: 10}},
		"readable records precede a gap":  {[]Copy{lost(0, 10), kept(10, 20), lost(20, 30), lost(30, 40)}, 0, 40, Unreadable{SkipTo: 10, Stops: true, StopOffset: 20}},
		"an archived copy is not skipped": {[]Copy{{0, 10, true, true}}, 0, 10, Unreadable{Stops: true}},
		"nor needed beside the disk":      {[]Copy{{0, 10, true, true}}, 0, 0, Unreadable{}},
		"the disk begins before a copy":   {[]Copy{lost(0, 10), kept(20, 30)}, 0, 10, Unreadable{SkipTo: 10}},
	} {
		if got := FindUnreadable(c.copies, c.start, c.local); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
