package format_test

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
)

func mustParse(t testing.TB, typ schema.Type, text string) schema.Schema {
	t.Helper()
	s, err := format.Parse(schema.Source{Type: typ, Text: text})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

// readVerdicts returns the schemas of a file in testdata, and the words of its other lines.
func readVerdicts(t testing.TB, typ schema.Type) (texts []string, verdicts [][]string) {
	t.Helper()
	data, err := os.ReadFile("testdata/" + strings.ToLower(string(typ)) + ".verdicts")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		switch words := strings.Fields(line); words[0] {
		case "schema":
			texts = append(texts, strings.Join(words[2:], " "))
		case "old":
			verdicts = append(verdicts, words[1:])
		}
	}
	return texts, verdicts
}

func TestVerdictsAndErrorTypesMatchConfluent(t *testing.T) {
	pairs := 0
	for _, typ := range []schema.Type{schema.Protobuf, schema.JSON} {
		texts, verdicts := readVerdicts(t, typ)
		parsed := map[string]schema.Schema{}
		for i, text := range texts {
			parsed[strconv.Itoa(i)] = mustParse(t, typ, text)
		}
		for _, verdict := range verdicts {
			writer, want := parsed[verdict[0]], verdict[1]
			for _, number := range verdict[2:] {
				pairs++
				differences, err := parsed[number].Reads(writer, schema.Rules{})
				var kinds []string
				for _, d := range differences {
					kinds = append(kinds, d.Kind)
				}
				slices.Sort(kinds)
				got := strings.Join(slices.Compact(kinds), "+")
				if err != nil || got != strings.TrimPrefix(want, "ok") {
					t.Errorf("old %s\nnew %s\ngot %q, %v; want %s", writer.Canonical(), parsed[number].Canonical(), got, err, want)
				}
			}
		}
	}
	if pairs != 1808 {
		t.Errorf("compared %d pairs", pairs)
	}
}
