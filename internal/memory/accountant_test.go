package memory

import "testing"

func TestTransientBytes(t *testing.T) {
	a := NewAccountant(0)
	for share, bytes := range map[Share]int64{Requests: 1, TieredCache: 2, Schemas: 4, QueueIndex: 8} {
		a.Pool(share).Charge(bytes)
	}
	if got := TransientBytes(a); got != 1+2 {
		t.Errorf("got %d, want only the requests and the cache", got)
	}
}
