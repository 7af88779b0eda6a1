package share

import "sluice/internal/broker/share/delivery"

// A queue's workers share its partitions, and clients ask for 500 records by default. Two limits keep
// one worker from locking what the others could run:
//
//  1. A fetch takes only its portion: the ready and locked jobs, divided by the number of workers.
//     Small fetches cost CPU time, so a worker may take more if it finishes them within briefMs.
//  2. A worker serves no more partitions at a time than Kafka would assign to it. The jobs of further
//     ones would wait behind its others, and their locks could expire before they start.
//
// Neither limit has an effect on a worker that shares no partition.

// briefMs is how long jobs may wait in one worker while another is idle.
const briefMs = 100

// A fraction counts jobs or partitions. In floating point, nine ninths would be more than one.
type fraction int64

const whole fraction = 1 << 20

func divideDown(n, by int64) fraction { return fraction(n) * whole / fraction(max(by, 1)) }

// divideUp returns a little more than the quotient, so that three thirds make a whole.
func divideUp(n, by int64) fraction { return divideDown(n, by) + 1 }

// portion is what one attempt of a fetch may acquire from a queue.
type portion struct {
	// Limit 1. It adds up the partitions' fractions, because rounding each would give one worker the
	// single jobs of all partitions.
	atLeast int64    // pace.briefJobs when the fetch began
	due     fraction // from the partitions visited so far
	taken   int64    // from those partitions

	// room is the number of partitions that limit 2 leaves. A partition with locked jobs counts once,
	// divided among their holders. So while a partition has none, some worker has room for it.
	room fraction
}

// offer adds a partition with so many ready and locked jobs and so many workers, and returns how many
// jobs the fetch may acquire from it. held is the member's part of the locked ones.
func (p *portion) offer(jobs, workers int64, held fraction) int64 {
	p.due += divideUp(jobs, workers)
	if held == 0 && p.room <= 0 && workers > 1 {
		return 0
	}
	return max(1, p.atLeast, int64(p.due/whole)) - p.taken
}

// take records the jobs that the fetch has acquired from a partition.
func (p *portion) take(jobs int64, held fraction) {
	p.taken += jobs
	p.room -= whole - held
}

// measureRoom returns portion.room at the start of the fetch, and sets each result's held.
func (f *fetch) measureRoom() (room fraction) {
	// A client in the record-limit mode fetches only what it can start, whatever else it is running.
	mayPrefetch := !f.Exact
	for i := range f.results {
		r := &f.results[i]
		if r.Err != nil {
			continue
		}
		workers := r.source.users.Load()
		if mayPrefetch && workers > 1 && len(f.results) > 1 {
			r.held = r.source.heldBy(f.Member)
		}
		room += divideDown(1, workers) - r.held
	}
	return room
}

// heldBy returns a member's part of a queue's locked jobs.
func (p *sharePartition) heldBy(member string) fraction {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queue == nil {
		return 0
	}
	locked, _ := p.window.Counts()
	return divideDown(p.window.LockedBy(member), locked)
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
