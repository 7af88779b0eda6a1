package service

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"sluice/internal/clock"
	"sluice/internal/retry"
)

// queueLab has a queue with two workers, whose Handle waits for the test's result.
type queueLab struct {
	*testing.T
	queue   *Queue[string]
	results map[string]chan error

	mu     sync.Mutex
	events []string
}

func inQueueLab(t *testing.T, test func(*queueLab)) {
	synctest.Test(t, func(t *testing.T) {
		l := &queueLab{T: t, results: map[string]chan error{"a": make(chan error), "b": make(chan error), "c": make(chan error)}}
		l.queue = NewQueue(t.Context(), Work[string]{
			Name: func(key string) string { return "work on " + key },
			Handle: func(ctx context.Context, key string) (bool, error) {
				l.note("handle " + key)
				select {
				case err := <-l.results[key]:
					return err == nil, err
				case <-ctx.Done():
					l.note("cancelled " + key)
					return true, ctx.Err()
				}
			},
			Then:    func(key string) { l.note("then " + key) },
			Workers: func() int { return 2 },
			Backoff: func() retry.Policy {
				return retry.Policy{First: time.Second, Max: time.Minute, Random: func() float64 { return 0 }}
			},
			Clock: clock.System(), Go: func(f func()) { go f() }, Log: zap.NewNop(),
		})
		test(l)
	})
}

func (l *queueLab) note(event string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, event)
}

func (l *queueLab) add(keys ...string) {
	for _, key := range keys {
		l.queue.Set(key, true)
		synctest.Wait()
	}
}

func (l *queueLab) end(key string, err error) {
	l.results[key] <- err
	synctest.Wait()
}

// expect compares the events since its last call.
func (l *queueLab) expect(events ...string) {
	l.Helper()
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.events, events) {
		l.Fatalf("events %q, want %q", l.events, events)
	}
	l.events = nil
}

func TestQueue_LimitsWorkersAndNeverOverlapsAnItem(t *testing.T) {
	inQueueLab(t, func(l *queueLab) {
		l.add("a", "a", "b", "c", "c")
		l.expect("handle a", "handle b")
		l.end("b", nil)
		l.expect("then b", "handle c")
		l.end("c", nil)
		l.end("a", nil)
		l.expect("then c", "then a")
		if l.queue.Busy() || l.queue.Active("a") {
			l.Error("the queue is not idle")
		}
	})
}

func TestQueue_PausesOnlyTheFailingItem(t *testing.T) {
	inQueueLab(t, func(l *queueLab) {
		broken := errors.New("broken")
		for _, pause := range []time.Duration{time.Second, 2 * time.Second} {
			l.add("a")
			l.end("a", broken)
			pass(pause - 1)
			l.add("a", "b")
			l.end("b", nil)
			l.expect("handle a", "handle b", "then b")
			pass(1)
		}
		if !errors.Is(l.queue.Err("a"), broken) || l.queue.Err("b") != nil {
			l.Errorf("errors %v and %v", l.queue.Err("a"), l.queue.Err("b"))
		}
	})
}

func TestQueue_RemoveCancelsAndIsNoFailure(t *testing.T) {
	inQueueLab(t, func(l *queueLab) {
		l.add("a", "b", "c")
		l.queue.Remove("c")
		l.queue.Remove("a")
		l.expect("handle a", "handle b", "cancelled a")
		if failures := l.queue.Failures(); len(failures) > 0 {
			l.Error(failures)
		}
	})
}

func TestStatus_FailsWhileAnItemDoes(t *testing.T) {
	inQueueLab(t, func(l *queueLab) {
		f, _ := newFrame(l.T, clock.System())
		f.Start(Service{Name: "s", Step: func(context.Context) (Due, error) { return Due{}, nil }, Failures: l.queue.Failures})
		expect := func(want Status) {
			l.Helper()
			if got := f.Statuses(); !slices.Equal(got, []Status{want}) {
				l.Errorf("statuses %v, want %v", got, want)
			}
		}
		for i, key := range []string{"b", "a", "b"} {
			l.add(key)
			l.end(key, fmt.Errorf("error %d", i))
			pass(time.Minute)
		}
		expect(Status{Name: "s", Error: "work on b: error 2", FailingMs: 180_000, FailingItems: 2})
		l.add("b")
		l.end("b", nil)
		expect(Status{Name: "s", Error: "work on a: error 1", FailingMs: 120_000, FailingItems: 1})
		l.queue.Set("a", false)
		expect(Status{Name: "s"})
	})
}
