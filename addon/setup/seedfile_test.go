package setup

import (
	"fmt"
	"strings"
	"testing"
)

func TestSplitSeeds(t *testing.T) {
	for _, test := range []struct {
		text      string
		ofRecords bool
		want      string
	}{
		{"[\n  {\n    \"id\": 1\n  },\n  {\"id\": 2.50}\n]\n", false, `2:{"id":1} 5:{"id":2.50}`},
		{"[{\"id\": 1},\n {\"id\": 2}]", false, `1:{"id":1} 2:{"id":2}`},
		{"{\n\"id\": 1\n}\n{\n\"id\": 2\n}", false, `1:{"id":1} 4:{"id":2}`},
		{"[1, 2]\n[3]", false, "1:[1, 2] 2:[3]"},
		{"[1, 2]", false, "f.json has an array on one line"},
		{"[\r1,\r2\r]", false, "1:1 1:2"},
		{"{\"a\":1}\r{\"a\":2}\r", false, "f.json: its lines end with CR alone"},
		{"// exported\n[\n1\n]", false, "f.json has JSON on several lines after other text"},
		{`[{"value": 1}, {"value": 2}]`, true, `1:{"value":1} 1:{"value":2}`},
		{"[INFO] started\n\n[WARN] slow", false, "1:[INFO] started 3:[WARN] slow"},
		{"{\"id\":\nplain", false, `1:{"id": 2:plain`},
		{"[\n{\"id\": 1},\n]", false, "f.json has JSON on several lines, which is not valid"},
	} {
		items, err := splitSeeds("f.json", []byte(test.text), test.ofRecords)
		var lines []string
		for _, i := range items {
			lines = append(lines, fmt.Sprintf("%d:%s", i.Line, i.json))
		}
		if got := strings.Join(lines, " "); got != test.want && !strings.HasPrefix(fmt.Sprint(err), test.want) {
			t.Errorf("%q: got %s (%v), want %s", test.text, got, err, test.want)
		}
	}
}
