package catalog

import (
	"fmt"
	"testing"
)

func TestDraft_LeavesTheRealSuccessorAlone(t *testing.T) {
	with := func(e Editor, subject string, version, id int) *Catalog {
		key := fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, version)
		if err := e.Apply(Record{key, fmt.Appendf(nil, `{"id":%d,"schema":"text %[1]d"}`, id)}, 0); err != nil {
			t.Fatal(err)
		}
		return e.Done()
	}
	c := new(Catalog)
	for version := 1; version <= 3; version++ { // the lists then have room for a fourth element
		c = with(c.Edit(), "s", version, 1)
	}
	next := with(c.Edit(), "s", 4, 1)
	with(c.Draft(), "s", 4, 2)
	with(c.Draft(), "other", 1, 1)
	v := next.at(place{"s", 4})
	if places := next.places.get(v.scopedID()); v.ID != 1 || places[3] != v.place() {
		t.Errorf("version 4 has ID %d, whose places are %v", v.ID, places)
	}
}
