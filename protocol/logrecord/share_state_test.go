package logrecord

import (
	"bytes"
	"reflect"
	"testing"

	"sluice/protocol/record"
)

// eachShareRecord visits records that Apache Kafka 4.4.0 wrote during the differential test.
func eachShareRecord(t testing.TB, visit func(record.Record)) {
	eachRecord(t, "testdata/share_state.log", visit, func(record.Record) {})
}

func TestShareRecord_LogOfKafka_RoundTrips(t *testing.T) {
	seen := map[int16]bool{}
	eachShareRecord(t, func(r record.Record) {
		parsed, err := ParseShareRecord(r.Key, r.Value)
		value, _ := parsed.AppendValue(nil)
		if err != nil || !bytes.Equal(parsed.AppendKey(nil), r.Key) || !bytes.Equal(value, r.Value) {
			t.Errorf("%+v is not encoded as %x %x: %v", parsed, r.Key, r.Value, err)
		}
		seen[parsed.Type] = true
	})
	if !seen[KeyShareSnapshot] || !seen[KeyShareUpdate] {
		t.Errorf("the log has types %v", seen)
	}
}

func FuzzParseShareRecord(f *testing.F) {
	eachShareRecord(f, func(r record.Record) { f.Add(r.Key, r.Value) })
	f.Fuzz(func(t *testing.T, key, value []byte) {
		r, err := ParseShareRecord(key, value)
		if err != nil {
			return
		}
		encoded, _ := r.AppendValue(nil)
		if again, err := ParseShareRecord(r.AppendKey(nil), encoded); err != nil || !reflect.DeepEqual(again, r) {
			t.Errorf("%+v became %+v, %v", r, again, err)
		}
	})
}
