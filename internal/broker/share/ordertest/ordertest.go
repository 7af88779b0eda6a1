// Package ordertest checks key order as a queue's workers see it: by the jobs that they start, not by
// those that the broker hands out. The delivery model and the tests with real clients share it.
package ordertest

import (
	"fmt"
	"slices"
)

// A Run is one execution of a job. A history lists the runs in the order of their starts.
type Run struct {
	Key string
	Job int64 // ascending within a key, in the order of sending
	// Conclusive means that this run would have ended the job even if the queue took no late acceptance:
	// its worker had the job's lock when it accepted, or the delivery was the job's last.
	Conclusive bool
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

// CheckLateAcceptances fails if a late acceptance has reversed a key: a job has started after a later
// one of its key, although none of its runs was conclusive.
func CheckLateAcceptances(history []Run) error {
	newest := map[string]int64{}
	for _, r := range history {
		if r.Job < newest[r.Key] && !slices.Contains(history, Run{Key: r.Key, Job: r.Job, Conclusive: true}) {
			return fmt.Errorf("key %s: job %d started after job %d, and no worker had accepted it in time", r.Key, r.Job, newest[r.Key])
		}
		newest[r.Key] = max(newest[r.Key], r.Job)
	}
	return nil
}
