package health

import (
	"fmt"
	"slices"
	"time"
)

// MaxClockSkew is the largest difference between two clocks that causes no warning.
const MaxClockSkew = time.Minute

// checkClocks compares each node's clock with the median, so that the finding names the odd one even
// if the reader's own clock is wrong. That clock only breaks a tie.
func checkClocks(c Cluster, f *findings) {
	var clocks []time.Duration
	for _, m := range c.members {
		clocks = append(clocks, m.Ahead)
	}
	slices.Sort(clocks)
	if len(clocks) < 2 {
		return
	}
	median := clocks[len(clocks)/2]
	if lower := clocks[(len(clocks)-1)/2]; lower.Abs() < median.Abs() {
		median = lower
	}
	for _, m := range c.members {
		const change = "synchronize its clock with NTP"
		switch skew := (m.Ahead - median).Round(time.Second); {
		case skew > MaxClockSkew:
			f.add(Warning, "clock-skew", fmt.Sprintf("the clock of node %d is %s ahead of the other nodes', so records and offsets can expire early", m.ID, skew), change)
		case skew < -MaxClockSkew:
			f.add(Warning, "clock-skew", fmt.Sprintf("the clock of node %d is %s behind the other nodes', so it dates records wrongly, and can reject new ones", m.ID, -skew), change)
		}
	}
}
