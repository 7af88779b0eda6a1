package inspect

import (
	"fmt"
	"slices"

	"sluice/replication/metadata"
)

// InSync returns an error if a broker has yet to rejoin an ISR. It ignores replicas that a
// reassignment adds, and partitions without a leader to catch up with.
func InSync(image *metadata.Image, id metadata.BrokerID) error {
	behind, first := 0, ""
	for t := range image.Topics() {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if p.Leader < 0 || !slices.Contains(p.Replicas, id) || slices.Contains(p.ISR, id) || slices.Contains(p.Adding, id) {
				continue
			}
			if behind == 0 {
				first = fmt.Sprintf("%s-%d", t.Name, i)
			}
			behind++
		}
	}
	if behind > 0 {
		return fmt.Errorf("the broker is outside the ISR of %d of its partitions, such as %s", behind, first)
	}
	return nil
}
