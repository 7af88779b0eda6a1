package health

import (
	"fmt"

	"sluice/internal/contract/report"
)

// checkCoordinators finds groups and transactions whose state cannot be stored.
func checkCoordinators(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		for _, o := range report.OfOversizeOperations.In(b.Configs) {
			f.add(Warning, "operation-too-large",
				fmt.Sprintf("broker %d has refused to write %d bytes to %s-%d in one operation, because the limit is %d", b.ID, o.Bytes, o.Topic, o.Partition, o.MaxBytes),
				fmt.Sprintf("raise %s of %s above that size, or divide the group or the transaction that the broker's log names", o.Setting, o.Topic))
		}
	}
}
