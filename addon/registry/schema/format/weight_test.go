package format_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"sluice/addon/registry/schema"
)

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// The texts are those with the most nodes for their size.
func TestWeigh_CoversTheMemoryOfASchema(t *testing.T) {
	const count = 2000
	list := func(item, separator string) string {
		items := make([]string, count)
		for i := range items {
			items[i] = strings.ReplaceAll(item, "#", fmt.Sprint(i+1))
		}
		return strings.Join(items, separator)
	}
	for _, source := range []schema.Source{
		{Type: schema.JSON, Text: `{"oneOf":[` + list(`{"const":#}`, ",") + `]}`},
		{Type: schema.JSON, Text: `{"allOf":[` + list(`{}`, ",") + `]}`},
		{Type: schema.JSON, Text: `{"allOf":[` + list(`{"$id":"#","properties":{"":{}}}`, ",") + `]}`},
		{Type: schema.JSON, Text: `{"enum":[` + list(`#`, ",") + `]}`},
		{Type: schema.Avro, Text: `{"type":"record","name":"R","fields":[` + list(`{"name":"f#","type":["int","long","null","float"]}`, ",") + `]}`},
		{Type: schema.Protobuf, Text: list(`message M#{}`, "")},
		{Type: schema.Protobuf, Text: `syntax="proto3";message M{` + list(`map<bool,M>m#=#;`, "") + `}`},
	} {
		before := liveHeap()
		s := parseSource(t, source)
		kept := liveHeap() - before
		if weighed := schema.Weigh(source, s) * schema.MemoryPerTextByte; kept > weighed {
			t.Errorf("%.40s keeps %d bytes, and weighs %d", source.Text, kept, weighed)
		}
		runtime.KeepAlive(s)
	}
}
