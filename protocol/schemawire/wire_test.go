package schemawire

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

func TestSplit(t *testing.T) {
	guid := "0123456789abcdef"
	byGUID := Ref{GUID: [16]byte([]byte(guid)), HasGUID: true}
	for _, c := range []struct {
		data    string
		header  []byte
		ref     Ref
		payload string
		err     error
	}{
		{data: "\x00\x00\x00\x01\x02abc", ref: Ref{ID: 258}, payload: "abc"},
		{data: "\x00\x00\x00\x00\x01", ref: Ref{ID: 1}},
		{data: "abc", header: []byte("\x00\x00\x00\x00\x07"), ref: Ref{ID: 7}, payload: "abc"},
		{data: "abc", header: []byte("\x01" + guid), ref: byGUID, payload: "abc"},
		{data: "abc", header: []byte("\x01" + guid + "\x02\x04"), ref: byGUID, payload: "\x02\x04abc"},
		{data: "\x00\x00\x00\x01", err: ErrNotFramed},
		{data: "\x01" + guid, err: ErrNotFramed},
		{data: "\x00\x00\x00\x00\x01", header: []byte{}, err: ErrBadHeader},
		{data: "abc", header: []byte("\x01" + guid + "\x00more"), err: ErrBadHeader},
	} {
		ref, payload, err := Split([]byte(c.data), c.header)
		if ref != c.ref || string(payload) != c.payload || !errors.Is(err, c.err) {
			t.Errorf("Split(%q, %q) = %v, %q, %v", c.data, c.header, ref, payload, err)
		}
	}
}

func TestSplitAllocatesNothing(t *testing.T) {
	data, header := Ref{ID: 1}.Append(nil), Ref{HasGUID: true}.Append(nil)
	allocations := testing.AllocsPerRun(10, func() {
		_, _, _ = Split(data, nil)
		_, _, _ = Split(data, header)
		_, _, _ = Split(nil, nil)
	})
	if allocations != 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestGUIDText(t *testing.T) {
	const text = "00010203-0405-0607-0809-0a0b0c0d0e0f"
	if guid, err := ParseGUID(text); err != nil || FormatGUID(guid) != text {
		t.Errorf("got %x, %v", guid, err)
	}
	if _, err := ParseGUID("0001-0203-0405-0607-08090a0b0c0d0e0f"); err == nil {
		t.Error("misplaced hyphens pass")
	}
}

func TestSubjects(t *testing.T) {
	for class, want := range map[string]string{
		"TopicNameStrategy":                         "orders-key",
		"RecordNameStrategy":                        "shop.Order",
		StrategyPackage + "TopicRecordNameStrategy": "orders-shop.Order",
	} {
		strategy, err := ParseStrategy(class)
		if got := strategy.Subject("orders", true, "shop.Order"); err != nil || got != want {
			t.Errorf("%s: got %q, %v", class, got, err)
		}
	}
	if _, err := ParseStrategy("com.example.TopicNameStrategy"); err == nil {
		t.Error("a class of another package passes")
	}
}

func FuzzFraming(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x01\x04\x02\x00a"), []byte(nil))
	f.Add([]byte("a"), []byte("\x010123456789abcdef\x00"))
	f.Fuzz(func(t *testing.T, data, header []byte) {
		if len(header) == 0 {
			header = nil
		}
		ref, payload, err := Split(data, header)
		if err != nil {
			return
		}
		if framed := append(ref.Append(nil), payload...); !bytes.Equal(framed, slices.Concat(header, data)) {
			t.Fatalf("framed again as %q", framed)
		}
		indexes, _, err := CutIndexes(nil, payload)
		if err != nil {
			return
		}
		if again, rest, err := CutIndexes(nil, AppendIndexes(nil, indexes)); err != nil || len(rest) > 0 || !slices.Equal(again, indexes) {
			t.Fatalf("%v came back as %v, %q, %v", indexes, again, rest, err)
		}
	})
}
