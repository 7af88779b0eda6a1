package schemas

import (
	"bytes"
	"errors"
	"testing"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
)

func TestPayload_DropsNoUnknownFieldUnasked(t *testing.T) {
	s, err := format.Parse(schema.Source{Type: schema.Protobuf, Text: `syntax = "proto3"; message M { int32 a = 1; }`})
	if err != nil {
		t.Fatal(err)
	}
	originOf := func(payload ...byte) *Origin {
		d, err := decode(s, payload)
		if err != nil {
			t.Fatal(err)
		}
		return new(d.Exact())
	}
	withUnknown := []byte{0, 1 << 3, 1, 2 << 3, 7}
	if got, err := Payload(new(Input), s, []byte(`{"a":1}`), "", originOf(withUnknown...)); err != nil || !bytes.Equal(got, withUnknown) {
		t.Errorf("unchanged: %v, %v", got, err)
	}
	if got, err := Payload(new(Input), s, []byte(`{"a":2}`), "", originOf(withUnknown...)); !errors.Is(err, errUnknownFields) {
		t.Errorf("edited: %v, %v", got, err)
	}
	repeated := originOf(0, 1<<3, 9, 1<<3, 1)
	if got, err := Payload(new(Input), s, []byte(`{"a":2}`), "", repeated); repeated.Stored == nil || err != nil || !bytes.Equal(got, []byte{0, 1 << 3, 2}) {
		t.Errorf("edited, with known fields only: %v, %v", got, err)
	}
}
