package health

import (
	"fmt"
	"time"
)

// checkDisks finds disks that do not keep up. A node that has had itself fenced refuses clients, so its
// report arrives only if it is a controller too, through the brokers' contacts.
func checkDisks(c Cluster, f *findings) {
	const change = "check the device and what else uses it; the node returns by itself when the disk is quick again"
	for _, m := range c.members {
		for _, d := range m.SlowDisks {
			severity, state := Warning, "is slow"
			if d.Stalled {
				severity, state = Error, "has stalled"
			}
			f.add(severity, "disk-slow", fmt.Sprintf("the disk under %s of node %d %s: its oldest write has waited %s",
				d.Dir, m.ID, state, milliseconds(d.OldestMs).Round(100*time.Millisecond)), change)
		}
		if m.HandedOver != "" {
			f.add(Warning, "disk-handed-over", fmt.Sprintf("broker %d has handed partitions over to other replicas, after it found that %s", m.ID, m.HandedOver), change)
		}
	}
}
