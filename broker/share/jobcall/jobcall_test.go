package jobcall

import (
	"bytes"
	"testing"
)

func FuzzDecode(f *testing.F) {
	f.Add(Encode(&Call{Queue: "q", Partitions: []int32{1}, Changes: []Change{{Finish: true}}}, []byte("batch")))
	f.Add([]byte{0xff, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, body []byte) {
		var call, again Call
		batches, err := Decode(body, &call)
		if err != nil {
			return
		}
		encoded := Encode(&call, batches)
		batches, err = Decode(encoded, &again)
		if err != nil || !bytes.Equal(Encode(&again, batches), encoded) {
			t.Errorf("%+v became %+v: %v", call, again, err)
		}
	})
}
