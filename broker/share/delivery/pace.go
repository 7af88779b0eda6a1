package delivery

import "cmp"

const (
	// firstPoll is how many jobs a worker gets before it has been timed. The limit never falls below it:
	// a worker with long jobs may have a thread for each, and then takes as long for a smaller poll.
	firstPoll = 8
	// maxTargetMs keeps polls short under a long lock, which does not lengthen the client's own timeouts.
	maxTargetMs = 10_000
	// maxPatienceMs bounds how long a queue waits for a worker beyond the configured lock. It is the
	// default max.poll.interval.ms, after which a client itself takes its application for hung.
	maxPatienceMs = 5 * 60_000
)

// Pace sizes the polls of one worker that leaves their size to the broker. Such a worker runs a whole
// poll whether or not its locks have expired, and can then reverse a key. Pace times one poll at a time,
// from the fetch to the answer for its last job, and aims at polls that take a third of the lock.
//
// The zero value is a new worker. The caller serializes the calls, and gives times on the Window's clock.
type Pace struct {
	limit    int64 // the jobs of the next poll, or 0 for firstPoll; only judge sets it
	previous int64 // the jobs of the last poll; Delivered sets it
	// timed is the poll that is being timed, unless it has no jobs. Delivered sets it, and its answer or
	// the end of its locks clears it.
	timed Poll
}

// Poll is what one fetch has acquired.
type Poll struct {
	Jobs       int64
	Partition  uint64 // of the last job; any number that tells the worker's partitions apart
	LastOffset int64
	AtMs       int64
	LockMs     int64 // from Allow
}

// Allow returns the most jobs that the worker may fetch, and how long their locks last.
//
// Jobs can turn slow at any time, so a poll gets the lock's time for each firstPoll jobs. It then
// outlasts its locks only if a first poll would. The previous poll's jobs count too, because a client
// that fetches ahead has to run them first.
func (p *Pace) Allow(nowMs int64, rules Rules) (jobs, lockMs int64) {
	if p.timed.Jobs > 0 && nowMs-p.timed.AtMs >= p.timed.LockMs { // its answer may never come
		p.judge(nowMs, rules)
	}
	jobs = cmp.Or(p.limit, firstPoll)
	return jobs, min((p.previous+jobs)*rules.LockMs/firstPoll, rules.patienceMs())
}

// Delivered notes a poll that has jobs.
func (p *Pace) Delivered(poll Poll) {
	p.previous = poll.Jobs
	if p.timed.Jobs == 0 {
		p.timed = poll
	}
}

// Answered notes the worker's well-formed acks in a partition, whether they are timely or late.
func (p *Pace) Answered(nowMs int64, rules Rules, partition uint64, acks []Ack) {
	if p.timed.Jobs == 0 || partition != p.timed.Partition {
		return
	}
	if ackType, found := typeAt(acks, p.timed.LastOffset); found && ackType != Renew { // a renewed job still runs
		p.judge(nowMs, rules)
	}
}

// judge sets the limit from the time that the timed poll has taken.
func (p *Pace) judge(nowMs int64, rules Rules) {
	limit, jobs := cmp.Or(p.limit, firstPoll), p.timed.Jobs
	tookMs := max(1, nowMs-p.timed.AtMs)
	fitting := jobs * min(rules.LockMs/3, maxTargetMs) / tookMs
	// A few quick jobs say little about many. The limit follows smaller polls down, and so do the locks.
	most := max(2*jobs, limit*3/4)
	p.limit = max(firstPoll, min(fitting, most))
	p.timed = Poll{}
}

// patienceMs returns the longest time that a queue gives a worker to answer.
func (r Rules) patienceMs() int64 { return max(r.LockMs, maxPatienceMs) }

func typeAt(acks []Ack, offset int64) (ackType int8, found bool) {
	for _, a := range acks {
		if a.First <= offset && offset <= a.Last {
			return a.Types[min(offset-a.First, int64(len(a.Types)-1))], true
		}
	}
	return 0, false
}
