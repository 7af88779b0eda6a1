package share

import "sluice/internal/broker/share/delivery"

// Clients ask for 500 records by default, so the first fetch would lock a whole burst while the
// other workers of a queue stay idle. A fetch therefore takes only its portion: the ready and locked
// jobs, divided by the number of workers. Small fetches cost CPU time, so a worker may always take
// as many jobs as it has shown that it finishes within briefMs.

// briefMs is how long jobs may wait in one worker while another is idle.
const briefMs = 100

// partsPerJob is the precision of a portion. In floating point, nine ninths would round up to two.
const partsPerJob = 1 << 20

// portion is what one attempt of a fetch may acquire from a queue. It adds up the partitions'
// fractions, because rounding each up would give one worker the single jobs of all partitions.
type portion struct {
	atLeast int64 // pace.briefJobs when the fetch began
	due     int64 // in partsPerJob, from the partitions visited so far
	taken   int64 // from those partitions
}

// include adds a partition that has so many ready and locked jobs, and so many workers.
func (p *portion) include(jobs, workers int64) { p.due += jobs * partsPerJob / max(workers, 1) }

// left returns the number of jobs that the fetch may still acquire.
func (p *portion) left() int64 { return max(p.atLeast, (p.due+partsPerJob-1)/partsPerJob) - p.taken }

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
