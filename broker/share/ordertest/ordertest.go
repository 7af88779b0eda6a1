// Package ordertest checks key order as a queue's workers see it: by the jobs that they start, not by
// those that the broker hands out. The delivery model and the tests with real clients share it.
package ordertest

import "fmt"

// A Run is one execution of a job. A history lists the runs in the order of their starts.
type Run struct {
	Key string
	Job int64 // ascending within a key, in the order of sending
}

// CheckOnceInOrder fails unless each key's jobs have run at most once each, and in order.
func CheckOnceInOrder(history []Run) error {
	newest := map[string]int64{}
	for _, r := range history {
		if job, started := newest[r.Key]; started && job >= r.Job {
			return fmt.Errorf("key %s: job %d started after job %d", r.Key, r.Job, job)
		}
		newest[r.Key] = r.Job
	}
	return nil
}
