package mirroring

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestPause_CountsNoLocalCommits(t *testing.T) {
	p := pass{source: new(kgo.Client), spared: 9 * time.Second}
	if got, want := p.pause(10*time.Second), restFactor*time.Second; got != want {
		t.Errorf("the pause is %s, want %s", got, want)
	}
}

func TestPause_HasALimit(t *testing.T) {
	p := pass{source: new(kgo.Client)}
	if got := p.pause(requestTimeout); got != restingPause {
		t.Errorf("the pause is %s, want %s", got, restingPause)
	}
}

func TestCopier_RestsLongerWithMorePartitions(t *testing.T) {
	for total, want := range map[int]time.Duration{0: 0, 1000: 50 * time.Millisecond, 100_000: longestRest} {
		if got := (&copier{total: total}).rest(); got != want {
			t.Errorf("with %d partitions the rest is %s, want %s", total, got, want)
		}
	}
}
