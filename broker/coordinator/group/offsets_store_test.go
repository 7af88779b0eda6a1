package group

import (
	"testing"
	"unsafe"
)

// A node with 256 MiB must have room for a million offsets.
func TestOffsetStore_MemoryOfAnOffset(t *testing.T) {
	if size := unsafe.Sizeof(committedOffset{}); size > 48 {
		t.Errorf("an offset takes %d bytes", size)
	}
	s := newOffsetStore()
	for _, d := range []offsetDetails{{}, {metadata: "m"}, {metadata: "m", expiresAtMs: 1}, {metadata: "m", expiresAtMs: 1, topicID: idA}} {
		if first, second := s.share(d), s.share(d); first != second || *first != d {
			t.Errorf("%+v became %+v at %p and %p", d, *first, first, second)
		}
	}
}
