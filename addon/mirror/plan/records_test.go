package plan

import (
	"slices"
	"testing"
)

func TestFirstPlain(t *testing.T) {
	source := []Record{
		{Offset: 0, Transactional: true}, {Offset: 1}, {Offset: 2, Transactional: true, Producer: 7}, {Offset: 3, Transactional: true},
	}
	for name, test := range map[string]struct {
		local  []Record
		offset int64
		plain  bool
	}{
		"intact":                  {source, 0, false},
		"empty":                   {nil, 0, false},
		"aborted":                 {[]Record{{Offset: 1}, {Offset: 2}}, 0, false},
		"committed":               {[]Record{{Offset: 0}, {Offset: 3}}, 0, true},
		"committed and compacted": {[]Record{{Offset: 1}, {Offset: 3}}, 3, true},
	} {
		offset, plain := FirstPlain(0, slices.Values(source), slices.Values(test.local))
		if offset != test.offset || plain != test.plain {
			t.Errorf("%s: got %d, %v", name, offset, plain)
		}
	}
}
