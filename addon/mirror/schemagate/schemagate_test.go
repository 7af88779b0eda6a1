package schemagate

import (
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"sluice/protocol/record"
	"sluice/protocol/schemawire"
)

// TestGate runs testdata/gate.txt. "fetch" takes records as hexadecimal KEY:VALUE or KEY:VALUE:HEADER:HEADER,
// and prints the uses that wait. "copied" and "present" take a registry's IDs, for those uses.
func TestGate(t *testing.T) {
	gate, held := New(), map[Use]bool{}
	datadriven.RunTest(t, "testdata/gate.txt", func(t *testing.T, d *datadriven.TestData) string {
		topic, nowMs, listed := "t", int64(0), []int{}
		d.MaybeScanArgs(t, "topic", &topic)
		d.MaybeScanArgs(t, "now", &nowMs)
		d.MaybeScanArgs(t, "ids", &listed)
		ids := map[int32]bool{}
		for _, id := range listed {
			ids[int32(id)] = true
		}
		switch d.Cmd {
		case "copied":
			gate.Copied(held, ids, nowMs)
		case "present":
			gate.Present(held, func(ref schemawire.Ref) bool { return ids[ref.ID] })
		default:
			clear(held)
			AddUses(held, topic, batchOf(t, d.Input))
		}
		maps.DeleteFunc(held, func(u Use, _ bool) bool { return !gate.Holds(u, nowMs) })
		words := []string{"held:"}
		for u := range held {
			words = append(words, map[bool]string{true: "key=", false: "value="}[u.Side.Keys]+strings.TrimPrefix(u.String(), "id "))
		}
		slices.Sort(words)
		return strings.Join(words, " ")
	})
}

func batchOf(t *testing.T, input string) []byte {
	builder := record.NewBuilder(record.Unattributed())
	for word := range strings.FieldsSeq(input) {
		var parts [4][]byte
		for i, text := range strings.Split(word, ":") {
			parts[i], _ = hex.DecodeString(text)
		}
		r := record.Record{Key: parts[0], Value: parts[1], Headers: []record.Header{{Key: schemawire.KeyHeader, Value: parts[2]}, {Key: schemawire.ValueHeader, Value: parts[3]}}}
		builder.Add(r)
	}
	b, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	return b
}
