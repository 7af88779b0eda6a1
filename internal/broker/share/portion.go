package share

import "sluice/internal/broker/share/delivery"

// A queue's workers share its partitions, and clients ask for 500 records by default. Two limits keep
// one worker from locking what the others could run:
//
//  1. A large fetch takes only its portion: the waiting and locked jobs, divided by the number of workers.
//     Small fetches cost CPU time, so a worker may take more if it finishes them within briefMs.
//  2. A fetch takes from no more partitions than Kafka would assign to its worker. The jobs of further
//     ones would wait behind its others, and their locks could expire before they start.
//
// Neither limit has an effect on a worker that shares no partition.

const (
	// briefMs is how long jobs may wait in one worker while another is idle.
	briefMs = 100
	// A worker that asks for fewer than largeFetch jobs has chosen that number, and may have a thread for each.
	largeFetch = 100
)

// A fraction counts jobs or partitions. In floating point, nine ninths would be more than one.
type fraction int64

const whole fraction = 1 << 20

func divideDown(n, by int64) fraction { return fraction(n) * whole / fraction(max(by, 1)) }

// divideUp returns a little more than the quotient, so that three thirds make a whole.
func divideUp(n, by int64) fraction { return divideDown(n, by) + 1 }

// portion is what a fetch may acquire from a queue.
type portion struct {
	// Limit 1. It adds up the partitions' fractions, because rounding each would give one worker the
	// single jobs of all partitions.
	atLeast int64    // allowed whatever is due
	due     fraction // the sum over the stakes
	taken   int64    // jobs

	// room is the number of partitions that limit 2 leaves. It is positive until the fetch has a job.
	room fraction
}

// A stake is a member's part of one partition, as its fetch has last seen it.
type stake struct {
	shared bool     // the partition has other workers
	due    fraction // of the waiting and locked jobs
}

// count updates the stake in a partition that has so many jobs and workers.
func (p *portion) count(s *stake, jobs, workers int64) {
	p.due -= s.due
	s.due = divideUp(jobs, workers)
	p.due += s.due
	s.shared = workers > 1
}

// allows returns how many jobs the fetch may acquire from a partition.
func (p *portion) allows(s stake) int64 {
	if s.shared && p.room <= 0 {
		return 0
	}
	return max(1, p.atLeast, int64(p.due/whole)) - p.taken
}

// take records the jobs that the fetch has acquired from a partition.
func (p *portion) take(jobs int64) {
	p.taken += jobs
	p.room -= whole
}

// LimitToPortion turns both limits on. assignedWorkers is how many workers the group has assigned to each
// of the fetch's partitions, or 0. After a restart or a new assignment, the first worker to fetch would
// otherwise seem to be alone, and lock the jobs of all.
//
// This is no method, because api.Deps makes those public.
func LimitToPortion(r *FetchRequest, assignedWorkers int) {
	r.limited = true
	r.assignedWorkers = int64(assignedWorkers)
}

// workersOf returns the number of workers among which the fetch divides a partition.
func (f *fetch) workersOf(p *sharePartition) int64 {
	if !f.limited {
		return 1
	}
	return max(p.users.Load(), f.assignedWorkers)
}

// measurePortion counts the shared partitions before the first attempt. If the fetch counted only the
// partition that it takes from, both limits would divide its jobs by the number of workers.
func (f *fetch) measurePortion(briefJobs int64) {
	f.portion.atLeast = briefJobs
	if f.MaxRecords < largeFetch {
		f.portion.atLeast = f.MaxRecords
	}
	for i := range f.results {
		r := &f.results[i]
		if r.Err != nil {
			continue
		}
		workers := f.workersOf(r.source)
		if workers > 1 && len(f.results) > 1 {
			f.measureStake(r)
		}
		f.portion.room += divideDown(1, workers)
	}
}

func (f *fetch) measureStake(r *Fetched) {
	p := r.source
	_, _ = p.withQueue(func(q *delivery.Queue) { // the attempt reports an error
		p.advanceLocked(false)
		f.portion.count(&r.stake, q.Workload(p.readable), f.workersOf(p))
	})
}

// pace measures how fast a member works, from a delivery to its next verdicts.
type pace struct {
	measuring bool  // delivered sets it, and answered clears it
	sinceMs   int64 // of the delivery that set measuring
	briefJobs int64 // the jobs per briefMs in the last measurement; 0 before the first, and after idled
}

func (p *pace) delivered(nowMs int64) {
	if !p.measuring {
		p.measuring = true
		p.sinceMs = nowMs
	}
}

// idled forgets the measurement after an empty fetch. Otherwise a worker that has run quick jobs
// would later lock a whole burst of slow ones.
func (p *pace) idled() { p.briefJobs = 0 }

func (p *pace) answered(nowMs int64, tally delivery.Tally) {
	jobs := tally[delivery.Accept] + tally[delivery.Release] + tally[delivery.Reject]
	if p.measuring && jobs > 0 {
		p.measuring = false
		p.briefJobs = jobs * briefMs / max(1, nowMs-p.sinceMs)
	}
}
