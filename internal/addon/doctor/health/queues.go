package health

import (
	"encoding/json"
	"fmt"

	"sluice/internal/contract/queuewire"
)

// queueFailures is the config in which a broker reports its queuewire.Failures.
const queueFailures = "sluice.queue.failures"

// checkQueues finds brokers on which an error holds up the jobs of a queue.
func checkQueues(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		var failures queuewire.Failures
		if err := json.Unmarshal([]byte(b.Configs[queueFailures]), &failures); err != nil {
			continue // not Sluice, an older release, or not readable
		}
		report := func(queues int, step string) {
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
		report(failures.DeadLetter, "write the dead letters")
		report(failures.Scan, "read the records")
		report(failures.Save, "read or save the delivery state")
	}
}
