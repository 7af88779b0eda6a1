package rate

import (
	"testing"
	"time"
)

func TestPacer(t *testing.T) {
	var p Pacer
	for _, step := range []struct {
		bytes     int64
		now, want time.Duration
	}{{3000, 0, 0}, {1000, time.Second, 2 * time.Second}, {1000, time.Second, 3 * time.Second}, {1000, time.Minute, 0}, {1, time.Minute, time.Second}} {
		if got := p.Reserve(step.bytes, 1000, step.now); got != step.want {
			t.Fatalf("%+v: waits %v", step, got)
		}
	}
}
