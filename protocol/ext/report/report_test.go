package report

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func TestTable_ReadsOnlyWhatARequestNames(t *testing.T) {
	var read []string
	row := func(name string) Row {
		return Text(name).From(func() string {
			read = append(read, name)
			return "of " + name
		})
	}
	table := Table{row("b"), row("a"), row("c")}
	if got := table.Describe(nil); len(got) > 0 || read != nil {
		t.Errorf("a request for all configs has read %v, and got %v", read, got)
	}
	got := table.Describe([]string{"a", "b", "node.id"})
	if want := map[string]string{"a": "of a", "b": "of b"}; !maps.Equal(got, want) || !slices.Equal(read, []string{"b", "a"}) {
		t.Errorf("read %v, and got %v", read, got)
	}
}

func TestJSON_TellsAbsentFromMalformed(t *testing.T) {
	r := JSON[Scrubber]("r")
	for _, configs := range []map[string]string{nil, {"r": ""}} {
		if _, err := r.Read(configs); !errors.Is(err, ErrAbsent) {
			t.Errorf("%v: %v", configs, err)
		}
	}
	malformed := map[string]string{"r": `{"damaged":1,"diverged":"x"}`}
	if _, err := r.Read(malformed); err == nil || errors.Is(err, ErrAbsent) {
		t.Errorf("a malformed report: %v", err)
	}
	if got := r.In(malformed); got.Damaged != 0 {
		t.Errorf("a part of a malformed report is used: %+v", got)
	}
	if got := r.In(map[string]string{"r": `{"damaged":2,"ofALaterRelease":true}`}); got.Damaged != 2 {
		t.Errorf("got %+v", got)
	}
}

func TestLongText_TravelsInPieces(t *testing.T) {
	r := LongText("r")
	for size, pieces := range map[int]int{1: 1, 32_000: 1, 32_001: 2, 400_000: 13} {
		text := strings.Repeat("0123456789a", size)[:size]
		configs := r.From(func() string { return text })([]string{"r"})
		if got, err := r.Read(configs); err != nil || got != text || len(configs) != pieces || configs["r.0"] == "" {
			t.Errorf("%d bytes come back as %d, in %d pieces: %v", size, len(got), len(configs), err)
		}
	}
	if _, err := r.Read(nil); !errors.Is(err, ErrAbsent) {
		t.Errorf("no pieces: %v", err)
	}
}

func TestOfTiering_HasAConfigForEachField(t *testing.T) {
	sent := Tiering{1, 2, 3, 4, "t-0", "denied", []string{"t", "u"}, "timeout", "fenced", "lost", true, 5, "failed"}
	if got := OfTiering.In(OfTiering.Configs(sent)); !reflect.DeepEqual(got, sent) {
		t.Errorf("got %+v", got)
	}
	if got := OfTiering.In(nil); !reflect.DeepEqual(got, Tiering{}) {
		t.Errorf("a broker without the report has %+v", got)
	}
	const name = "sluice.tiered.restorable.topics"
	if got := OfTiering.From(func() Tiering { return sent })([]string{name}); !maps.Equal(got, map[string]string{name: "t,u"}) {
		t.Errorf("a request for one field gets %v", got)
	}
}

func TestFitContacts(t *testing.T) {
	var all []Contact
	for id := range int32(9) {
		all = append(all, Contact{ID: id, Node: &Node{Certificates: []Certificate{{Subject: "first"}, {Subject: strings.Repeat("x", 9000)}}}})
	}
	configs := OfContacts.Configs(FitContacts(all))
	if size, got := len(configs[OfContacts.Name()]), OfContacts.In(configs); size > MaxBytes || len(got) != 9 {
		t.Errorf("%d bytes, %d contacts", size, len(got))
	}
	long := slices.Repeat([]Contact{{Error: strings.Repeat("x", 9000)}}, 9)
	if got := FitContacts(long); len(got) != 3 {
		t.Errorf("%d contacts without certificates to drop", len(got))
	}
}
