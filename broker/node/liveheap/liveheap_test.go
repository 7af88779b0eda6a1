package liveheap

import (
	"runtime"
	"sync"
	"testing"
)

const limitBytes, heldBytes = 64 << 20, 48 << 20

func TestMeasure_CountsOnlyState(t *testing.T) {
	defer runtime.KeepAlive(make([]byte, heldBytes))
	runtime.GC()
	for _, test := range []struct {
		name      string
		process   *Process
		transient int64
		near      bool
	}{
		{"state", &Process{LimitBytes: limitBytes}, 0, true},
		{"an embedding application", nil, 0, false},
		{"state in a larger memory", &Process{LimitBytes: 2 * limitBytes}, 0, false},
		{"state in an unknown memory", &Process{}, 0, false},
		{"caches", &Process{LimitBytes: limitBytes}, heldBytes, false},
		{"the ballast", &Process{LimitBytes: limitBytes, BallastBytes: heldBytes}, 0, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			if test.process != nil {
				t.Cleanup(Watch(*test.process))
			}
			if got := Measure(func() int64 { return test.transient }); got.NearLimit() != test.near {
				t.Errorf("got %+v, want near the limit: %v", got, test.near)
			}
		})
	}
}

func TestMeasure_IgnoresTheBuffersOfAPastBurst(t *testing.T) {
	t.Cleanup(Watch(Process{LimitBytes: limitBytes}))
	var pool sync.Pool
	buffer := new([heldBytes]byte)
	runtime.GC()
	pool.Put(buffer)
	if got := Measure(func() int64 { return 0 }); got.NearLimit() {
		t.Errorf("got %+v", got)
	}
}
