package queue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/clock"
	"sluice/internal/wake"
)

// maxRenewalInterval keeps the connection from being closed as idle, which would end the locks.
const maxRenewalInterval = 5 * time.Second

// held is a job whose handler has been started and whose verdict has not been sent.
type held struct {
	Job
	source source
	// lost says why the session no longer has the lock. It is nil until then, and is never cleared:
	// a later lock on the record belongs to another delivery.
	lost error
	// outcome is written by the handler's goroutine before it sends the job to session.ended.
	outcome Outcome
}

// session is a worker's share session with one leader. Its requests are numbered, so one goroutine
// sends them all, and only that goroutine uses the fields after the channels.
type session struct {
	worker    *worker
	member    string
	leader    int32
	supplying *atomic.Int32 // member.supplying

	assignments chan []source // holds the newest assignment that run has not seen
	ended       chan *held    // jobs whose handler has returned; has room for every slot
	renewalDue  wake.Signal   // signalled by renewal

	sources []source // to fetch from
	known   []source // in the broker's session, as of the last fetch; empty while epoch is 0
	epoch   int32    // of the next request; 0 if there is no session, and then every job is lost
	jobs    []*held  // each has one slot

	lock    time.Duration // the length of a lock, from the last fetch that acquired a record
	renewal clock.Timer   // nil unless a renewal is scheduled, which it is while there are jobs

	supplies bool // the last fetch returned a job, and there are sources; it counts in supplying
	// pause is the time without slots after the last fetch, and 0 unless that fetch was empty and did
	// not wait. resume is nil once the pause is over.
	pause  time.Duration
	resume <-chan time.Time
}

func newSession(w *worker, member string, leader int32, supplying *atomic.Int32) *session {
	return &session{
		worker: w, member: member, leader: leader, supplying: supplying,
		assignments: make(chan []source, 1), ended: make(chan *held, w.Concurrency), renewalDue: wake.NewSignal(),
	}
}

// assign replaces the partitions to fetch from. Only the member calls it.
func (s *session) assign(sources []source) {
	select {
	case <-s.assignments:
	default:
	}
	s.assignments <- sources
}

// run returns when the worker has stopped and the session's last job has ended.
func (s *session) run(ctx context.Context) {
	w := s.worker
	for w.stopping.Err() == nil || len(s.jobs) > 0 {
		// Verdicts and renewals have deadlines, so no fetch starts while one is waiting.
		var slots, stop <-chan struct{}
		if w.stopping.Err() == nil {
			stop = w.stopping.Done()
			if len(s.sources) > 0 && s.resume == nil && len(s.ended) == 0 && len(s.renewalDue) == 0 {
				slots = w.slots
			}
		}
		select {
		case <-stop:
		case sources := <-s.assignments:
			s.sources = sources
			s.setSupplies(s.supplies && len(sources) > 0)
		case <-s.resume:
			s.resume = nil
		case job := <-s.ended:
			s.settle(ctx, job)
		case <-s.renewalDue:
			s.renew(ctx)
		case <-slots:
			s.fill(ctx, 1+w.takeFreeSlots())
		}
	}
	if s.renewal != nil {
		s.renewal.Stop()
	}
	s.close(ctx)
}

// fill fetches jobs for slots that the caller has taken, starts them, and returns the other slots.
func (s *session) fill(ctx context.Context, slots int) {
	jobs, err := s.fetchInTurn(ctx, slots)
	s.worker.returnSlots(slots - len(jobs))
	for _, job := range jobs {
		s.start(job)
	}
	s.scheduleRenewal()
	if err != nil {
		s.worker.trouble(err)
		s.worker.stale.Notify()
		_ = clock.Sleep(s.worker.stopping, clock.System(), workBackoff) // run checks for a stop
	}
}

// fetchInTurn fetches without waiting while another leader supplies jobs, which need the slots. If
// it finds none, the session pauses instead, for twice as long each time.
func (s *session) fetchInTurn(ctx context.Context, slots int) ([]*held, error) {
	others := s.supplying.Load()
	if s.supplies {
		others--
	}
	wait := fetchWait
	if others > 0 {
		wait = 0
	}
	jobs, err := s.fetch(ctx, slots, wait)
	s.setSupplies(len(jobs) > 0)
	if len(jobs) > 0 || wait > 0 {
		s.pause = 0
		return jobs, err
	}
	s.pause = min(max(2*s.pause, time.Millisecond), fetchWait)
	s.resume = time.After(s.pause)
	return nil, err
}

func (s *session) setSupplies(supplies bool) {
	switch {
	case supplies && !s.supplies:
		s.supplying.Add(1)
	case !supplies && s.supplies:
		s.supplying.Add(-1)
	}
	s.supplies = supplies
}

func (s *session) start(job *held) {
	for _, earlier := range s.jobs {
		if earlier.source == job.source && earlier.Offset == job.Offset {
			earlier.lose(kerr.InvalidRecordState) // its verdict would be taken for this delivery's
		}
	}
	s.jobs = append(s.jobs, job)
	go func() {
		outcome, err := s.worker.Handle(job.Job)
		if err == nil && (outcome.Verdict < Accept || outcome.Verdict > Reject) {
			err = fmt.Errorf("the handler returned the unknown verdict %d", outcome.Verdict)
		}
		if err != nil {
			// The stop comes before the release, so that this worker does not fetch the job again.
			s.worker.fail(err)
			outcome = Outcome{Retry, err.Error()}
		}
		if outcome.Verdict == Reject {
			outcome = s.worker.keepUnlessDeadLettered(job.source, outcome)
		}
		job.outcome = outcome
		s.ended <- job
	}()
}

// settle sends the verdicts of a job and of all others that have ended, and gives up their slots.
func (s *session) settle(ctx context.Context, first *held) {
	ended := []*held{first}
	for len(s.ended) > 0 {
		ended = append(ended, <-s.ended)
	}
	s.report(ctx, ended, func(job *held) int8 { return int8(job.outcome.Verdict) })
	s.jobs = slices.DeleteFunc(s.jobs, func(h *held) bool { return slices.Contains(ended, h) })
	for _, job := range ended {
		s.worker.finish(job.Job, job.outcome, job.lost)
	}
}

func (s *session) renew(ctx context.Context) {
	s.renewal = nil
	s.scheduleRenewal() // first, so that the time of the requests counts towards the interval
	s.report(ctx, s.jobs, func(*held) int8 { return ackRenew })
}

// scheduleRenewal renews after a third of a lock, which leaves the rest for slow requests.
func (s *session) scheduleRenewal() {
	if s.renewal == nil && len(s.jobs) > 0 {
		s.renewal = clock.System().AfterFunc(min(s.lock/3, maxRenewalInterval), func() { s.renewalDue.Notify() })
	}
}

// report acknowledges the jobs that are not lost.
func (s *session) report(ctx context.Context, jobs []*held, kind func(*held) int8) {
	jobs = slices.DeleteFunc(slices.Clone(jobs), func(job *held) bool { return job.lost != nil })
	if len(jobs) == 0 {
		return
	}
	acks := make([]ack, len(jobs))
	for i, job := range jobs {
		acks[i] = ack{job.source, span{job.Offset, job.Offset + 1}, kind(job)}
	}
	for i, err := range s.acknowledge(ctx, acks) {
		switch expired := errors.Is(err, kerr.InvalidRecordState); {
		case expired && len(jobs) > 1: // one expired lock fails all acknowledgements of its partition
			s.report(ctx, jobs[i:i+1], kind)
		case expired && acks[i].kind == ackRenew: // as while the process was suspended; the queue still takes the acceptance
		case err != nil:
			jobs[i].lose(err)
		}
	}
}

// reset forgets the broker's session after a request whose effect on it is unknown.
func (s *session) reset(cause error) {
	s.epoch = 0
	s.known = nil
	for _, job := range s.jobs {
		job.lose(cause)
	}
}

func (h *held) lose(cause error) {
	if h.lost == nil {
		h.lost = fmt.Errorf("%w: %w", ErrLockLost, cause)
	}
}
