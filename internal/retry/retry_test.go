package retry

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

func TestLoop(t *testing.T) {
	const ms = time.Millisecond
	none := func() float64 { return 0 }
	for name, c := range map[string]struct {
		policy  Policy
		timeout time.Duration
		want    []time.Duration // the times of the attempts
	}{
		"attempts":      {Policy{First: 10 * ms, Attempts: 3}, time.Hour, []time.Duration{0, 10 * ms, 20 * ms}},
		"doubling":      {Policy{First: ms, Max: 5 * ms, Attempts: 6, Random: none}, time.Hour, []time.Duration{0, ms, 3 * ms, 7 * ms, 12 * ms, 17 * ms}},
		"patience":      {Policy{First: 10 * ms, Patience: 15 * ms}, time.Hour, []time.Duration{0, 10 * ms, 15 * ms}},
		"context ends":  {Every(10 * ms), 25 * ms, []time.Duration{0, 10 * ms, 20 * ms}},
		"context ended": {Every(0), 0, []time.Duration{0}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				began := time.Now()
				var got []time.Duration
				for range c.policy.Loop(ctx) {
					got = append(got, time.Since(began))
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("attempts at %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestPause_StaysWithinItsBounds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		first := rapid.Int64Range(1, math.MaxInt64).Draw(t, "first")
		p := Policy{First: time.Duration(first), Max: time.Duration(rapid.Int64Range(first, math.MaxInt64).Draw(t, "max"))}
		pause := p.Pause(rapid.IntMin(1).Draw(t, "failures"))
		if pause > p.Max || pause < p.First-p.First/4 {
			t.Fatalf("pause %d", pause)
		}
	})
}

func TestDo(t *testing.T) {
	errFinal := errors.New("final")
	retriable := func(err error) bool { return errors.Is(err, io.EOF) }
	for _, results := range [][]error{{nil}, {io.EOF, nil}, {io.EOF, errFinal}, {io.EOF, io.EOF, io.EOF}} {
		made := 0
		err := Policy{Attempts: 3}.Do(t.Context(), retriable, func() error {
			made++
			return results[made-1]
		})
		if made != len(results) || !errors.Is(err, results[made-1]) {
			t.Errorf("%v: %d attempts, error %v", results, made, err)
		}
	}
}

func TestUntil(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	p, never := Policy{Attempts: 2}, func() bool { return false }
	if err := p.Until(ended, func() bool { return true }); err != nil {
		t.Errorf("a true condition: %v", err)
	}
	if err := p.Until(ended, never); !errors.Is(err, context.Canceled) {
		t.Errorf("an ended context: %v", err)
	}
	if err := p.Until(t.Context(), never); !errors.Is(err, ErrLimit) {
		t.Errorf("the limit: %v", err)
	}
}
