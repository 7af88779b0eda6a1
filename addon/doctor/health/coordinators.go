package health

import (
	"fmt"

	"sluice/internal/units"
	"sluice/protocol/ext/report"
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

// checkStaleOffsets finds groups that skip new records, because their offsets are from before a loss.
func checkStaleOffsets(c Cluster, f *findings) {
	const code = "group-skips-records"
	for _, b := range c.Brokers {
		stale := report.OfStaleOffsets.In(b.Configs)
		for _, o := range stale.First {
			f.add(Warning, code,
				fmt.Sprintf("group %s skips the offsets %d to %d of %s-%d: it was beyond them when the log lost its end, and new records take their place",
					o.Group, o.LostFrom, o.Offset-1, o.Topic, o.Partition),
				fmt.Sprintf("stop its consumers, and run `%s`", o.Repair()))
		}
		if more := stale.Count - len(stale.First); more > 0 {
			f.add(Warning, code, fmt.Sprintf("broker %d has %s of that kind", b.ID, units.Count(more, "more offset")), "reset the listed ones, and run this again")
		}
	}
}
