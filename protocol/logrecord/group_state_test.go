package logrecord

import (
	"bytes"
	"path/filepath"
	"testing"

	"sluice/protocol/record"
)

// eachGroupState visits records that Apache Kafka 4.4.0 wrote during the differential test.
func eachGroupState(t testing.TB, visit func(key, value []byte)) {
	files, _ := filepath.Glob("testdata/*_groups.log")
	for _, file := range files {
		eachRecord(t, file, func(r record.Record) {
			if key, err := ParseGroupKey(r.Key); err == nil && key.IsGroupState() {
				visit(r.Key, r.Value)
			}
		}, func(record.Record) {})
	}
}

func TestGroupState_LogOfKafka_RoundTrips(t *testing.T) {
	seen, classic := map[int16]bool{}, false
	eachGroupState(t, func(key, value []byte) {
		k, v, err := ParseGroupState(key, value)
		if err != nil {
			t.Fatal(err)
		}
		seen[k.Type] = true
		if m, ok := v.(*ConsumerMember); ok && m.Classic != nil {
			classic = true
		}
		if !bytes.Equal(AppendGroupStateKey(nil, k), key) || value != nil && !bytes.Equal(AppendGroupStateValue(nil, v), value) {
			t.Errorf("%+v %+v is not encoded as %x %x", k, v, key, value)
		}
		for n := range value {
			if _, _, err := ParseGroupState(key, value[:n]); err == nil {
				t.Errorf("%s: the first %d bytes of %x parse", k.Schema(), n, value)
			}
		}
	})
	if len(seen) != len(groupStateTypes) || !classic {
		t.Errorf("the log has types %v; a classic member: %v", seen, classic)
	}
}

func FuzzParseGroupState(f *testing.F) {
	eachGroupState(f, func(key, value []byte) { f.Add(key, value) })
	f.Fuzz(func(t *testing.T, key, value []byte) {
		k, v, err := ParseGroupState(key, value)
		if err != nil || v == nil {
			return
		}
		once := AppendGroupStateValue(nil, v)
		k2, v2, err := ParseGroupState(AppendGroupStateKey(nil, k), once)
		if err != nil || k2 != k || !bytes.Equal(AppendGroupStateValue(nil, v2), once) {
			t.Errorf("%+v %+v became %+v %+v, %v", k, v, k2, v2, err)
		}
	})
}
