package health

import (
	"fmt"

	"sluice/internal/contract/report"
)

// checkQueues finds brokers on which an error holds up the jobs of a queue.
func checkQueues(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		failures := report.OfQueueFailures.In(b.Configs)
		warn := func(queues int, step string) {
			if queues == 0 {
				return
			}
			noun := "queues"
			if queues == 1 {
				noun = "queue"
			}
			f.add(Warning, "queue-failing", fmt.Sprintf("broker %d cannot %s of %d %s", b.ID, step, queues, noun),
				"find the queue whose jobs wait in `sluice queue list`, and its error in `sluice queue describe`")
		}
		warn(failures.DeadLetter, "write the dead letters")
		warn(failures.Scan, "read the records")
		warn(failures.Save, "read or save the delivery state")
	}
}
