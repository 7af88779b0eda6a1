package delivery_test

import (
	"fmt"
	"testing"

	"sluice/broker/share/delivery"
)

// pacedWorker fetches from an endless backlog.
type pacedWorker struct {
	delivery.Pace
	rules       delivery.Rules
	nowMs, next int64
}

// fetch takes up to ready jobs, and returns the poll.
func (w *pacedWorker) fetch(ready int64) delivery.Poll {
	jobs, lockMs := w.Allow(w.nowMs, w.rules)
	jobs = min(jobs, ready)
	w.next += jobs
	poll := delivery.Poll{Jobs: jobs, Partition: 1, LastOffset: w.next - 1, AtMs: w.nowMs, LockMs: lockMs}
	w.Delivered(poll)
	return poll
}

func (w *pacedWorker) answer(afterMs int64, poll delivery.Poll, ackType int8) {
	w.nowMs += afterMs
	whole := delivery.Range{First: poll.LastOffset - poll.Jobs + 1, Last: poll.LastOffset}
	w.Answered(w.nowMs, w.rules, poll.Partition, []delivery.Ack{{Range: whole, Types: []int8{ackType}}})
}

// allowed returns the next poll's jobs and lock, as JOBS/SECONDS.
func (w *pacedWorker) allowed() string {
	jobs, lockMs := w.Allow(w.nowMs, w.rules)
	return fmt.Sprintf("%d/%d", jobs, lockMs/1000)
}

func TestPace(t *testing.T) {
	// A stage is some polls of up to ready jobs. Each takes pollMs, and jobMs for each job.
	type stage struct{ polls, ready, pollMs, jobMs int64 }
	quick := stage{7, 500, 1, 0}
	for name, c := range map[string]struct {
		lockMs int64
		stages []stage
		want   string // after each poll of the last stage
	}{
		"quick jobs double the poll":     {30_000, []stage{{5, 500, 0, 0}}, "[16/90 32/180 64/300 128/300 256/300]"},
		"polls take a third of the lock": {3000, []stage{{4, 500, 0, 25}}, "[16/9 32/18 40/27 40/30]"},
		"and at most ten seconds":        {600_000, []stage{{3, 500, 0, 500}}, "[16/600 20/600 20/600]"},
		"jobs turn slow":                 {30_000, []stage{quick, {2, 500, 0, 500}}, "[20/300 20/150]"},
		"the backlog ends":               {3000, []stage{{2, 500, 0, 0}, {5, 1, 0, 0}}, "[24/9 18/7 13/5 9/3 8/3]"},
		"threads with short jobs":        {30_000, []stage{{3, 500, 5000, 0}}, "[16/90 32/180 64/300]"},
		"threads with long jobs":         {30_000, []stage{{2, 500, 29_999, 0}}, "[8/60 8/60]"},
		"a first poll outlasts the lock": {30_000, []stage{{2, 500, 0, 5000}}, "[8/60 8/60]"},
		"threads recover from an outage": {30_000, []stage{{1, 500, 600_000, 0}, {2, 500, 5000, 0}}, "[16/90 32/180]"},
	} {
		t.Run(name, func(t *testing.T) {
			w := &pacedWorker{rules: delivery.Rules{LockMs: c.lockMs}}
			var got []string
			for _, s := range c.stages {
				got = nil
				for range s.polls {
					poll := w.fetch(s.ready)
					w.answer(s.pollMs+poll.Jobs*s.jobMs, poll, delivery.Accept)
					got = append(got, w.allowed())
				}
			}
			if fmt.Sprint(got) != c.want {
				t.Errorf("got %v, want %s", got, c.want)
			}
		})
	}
}

func TestPace_WhatEndsAPoll(t *testing.T) {
	const accept, renew = delivery.Accept, delivery.Renew
	for name, c := range map[string]struct {
		partition uint64
		acks      []delivery.Ack // for a poll of offsets 0 to 7 in partition 1
		want      string         // after these acks, and after the last job's acceptance 8 s later
	}{
		"its last job":          {1, acks(7, delivery.Release), "16/90 16/90"},
		"an earlier job":        {1, acks(0, accept, accept), "8/60 10/67"},
		"a later job":           {1, acks(8, accept), "8/60 10/67"},
		"another partition":     {2, acks(7, accept), "8/60 10/67"},
		"a renewal":             {1, acks(6, accept, renew, accept), "8/60 10/67"},
		"another job's renewal": {1, acks(6, renew, accept, renew), "16/90 16/90"},
	} {
		t.Run(name, func(t *testing.T) {
			w := &pacedWorker{rules: delivery.Rules{LockMs: 30_000}}
			poll := w.fetch(500)
			w.Answered(w.nowMs, w.rules, c.partition, c.acks)
			got := w.allowed()
			w.answer(8000, poll, accept)
			if got += " " + w.allowed(); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

// If each fetch restarted the timing, a client that fetches ahead would never be timed.
func TestPace_TimesAPollWhileTheNextIsFetched(t *testing.T) {
	w := &pacedWorker{rules: delivery.Rules{LockMs: 30_000}}
	first := w.fetch(500)
	w.fetch(500)
	w.answer(1, first, delivery.Accept)
	if got := w.allowed(); got != "16/90" {
		t.Errorf("got %s", got)
	}
}

// A poll whose answer never comes must not keep the later ones from being timed.
func TestPace_GivesUpAPollWhenItsLocksExpire(t *testing.T) {
	w := &pacedWorker{rules: delivery.Rules{LockMs: 30_000}}
	w.nowMs += w.fetch(500).LockMs
	w.answer(1, w.fetch(500), delivery.Accept)
	if got := w.allowed(); got != "16/90" {
		t.Errorf("got %s", got)
	}
}

// A thread pool takes as long for a small poll as for a large one, and a poll that it has fetched ahead
// waits for the one before.
func TestPace_APoolThatFetchesAheadKeepsItsLocks(t *testing.T) {
	w := &pacedWorker{rules: delivery.Rules{LockMs: 30_000}}
	running := w.fetch(500)
	for range 10 {
		ahead := w.fetch(500)
		w.answer(20_000, running, delivery.Accept)
		if running.Jobs != 8 || w.nowMs >= running.AtMs+running.LockMs {
			t.Fatalf("poll %+v ends at %d ms", running, w.nowMs)
		}
		running = ahead
	}
}

// A worker with a small fetch answers jobs that no pace has timed.
func TestPace_IgnoresAnAnswerWithoutAPoll(t *testing.T) {
	w := &pacedWorker{rules: delivery.Rules{LockMs: 30_000}}
	w.Answered(0, w.rules, 0, acks(0, delivery.Accept))
	if got := w.allowed(); got != "8/30" {
		t.Errorf("got %s", got)
	}
}
