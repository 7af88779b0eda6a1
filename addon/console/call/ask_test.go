package call

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestQuestionDoesNotWaitForASlowBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := new(shared)
		const silent, failing = time.Hour, -1
		for round, step := range []struct {
			delay   time.Duration // of broker 2
			patient bool
			waited  time.Duration
			want    string // each broker's response is the round in which it was asked
		}{
			{delay: time.Second, waited: patience, want: "map[1:0] [2]"},
			{delay: time.Second, waited: lateWait, want: "map[1:1 2:0] []"},
			{delay: time.Second, patient: true, waited: time.Second, want: "map[1:2 2:2] []"},
			{delay: 0, want: "map[1:3 2:3] []"},
			{delay: patience / 2, waited: patience / 2, want: "map[1:4 2:4] []"},
			{delay: silent, waited: patience, want: "map[1:5 2:4] []"},
			{delay: silent, waited: lateWait, want: "map[1:6 2:4] []"},
			{delay: silent, waited: lateWait, want: "map[1:7] [2]"},
			{delay: failing, want: "map[1:8] [2]"},
		} {
			c := &Call{Context: t.Context(), Brokers: []int32{1, 2}, shared: state, Patient: step.patient}
			start := time.Now() // virtual
			results, missing := Question[int]{Key: "q", Ask: func(ctx context.Context, broker int32) (int, error) {
				if broker == 1 {
					return round, nil
				}
				if step.delay == failing {
					return 0, errors.New("refused")
				}
				select {
				case <-time.After(step.delay):
					return round, nil
				case <-ctx.Done():
					return 0, ctx.Err()
				}
			}}.AskAll(c)
			if got, waited := fmt.Sprint(results, missing), time.Since(start); got != step.want || waited != step.waited {
				t.Errorf("round %d: got %s after %s, want %s after %s", round, got, waited, step.want, step.waited)
			}
			time.Sleep(4 * time.Second)
		}
		time.Sleep(answerLifetime)
		synctest.Wait()
		state.answers.mu.Lock()
		defer state.answers.mu.Unlock()
		if len(state.answers.entries) > 0 {
			t.Errorf("%d responses are still held", len(state.answers.entries))
		}
	})
}

func TestQuestion_PollsDoNotPileUpOnALateBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := new(shared)
		var asked atomic.Int32
		poll := func(patient bool) string {
			c := &Call{Context: t.Context(), Brokers: []int32{1}, shared: state, Patient: patient}
			results, missing := Question[int32]{Key: "q", Optional: true, Ask: func(context.Context, int32) (int32, error) {
				n := asked.Add(1)
				time.Sleep(2 * time.Second) // virtual
				return n, nil
			}}.AskAll(c)
			return fmt.Sprint(results, missing, asked.Load())
		}
		for i, step := range []struct {
			after   time.Duration
			patient bool
			want    string // the results, the missing brokers, and the requests so far
		}{
			{want: "map[] [1] 1"},
			{after: time.Second, want: "map[] [1] 1"},
			{after: time.Second, want: "map[1:1] [] 2"},
			{patient: true, want: "map[1:3] [] 3"},
		} {
			time.Sleep(step.after)
			if got := poll(step.patient); got != step.want {
				t.Errorf("poll %d: got %s, want %s", i, got, step.want)
			}
		}
		time.Sleep(2 * answerLifetime)
	})
}
