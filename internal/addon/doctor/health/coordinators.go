package health

import (
	"encoding/json"
	"fmt"
)

// oversizeOperations is the config in which a broker lists, as JSON, recent operations of its
// coordinators that were too large to store.
const oversizeOperations = "sluice.coordinator.oversize.operations"

// OversizeOperation is an element of that list. Its fields may be added to but not changed.
type OversizeOperation struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Bytes     int    `json:"bytes"`
	MaxBytes  int    `json:"maxBytes"`
	Setting   string `json:"setting"` // the topic config that raises MaxBytes
}

// checkCoordinators finds groups and transactions whose state cannot be stored.
func checkCoordinators(c Cluster, f *findings) {
	for _, b := range c.Brokers {
		var all []OversizeOperation
		if json.Unmarshal([]byte(b.Configs[oversizeOperations]), &all) != nil {
			continue // not Sluice, an older release, or not readable
		}
		for _, o := range all {
			f.add(Warning, "operation-too-large",
				fmt.Sprintf("broker %d has refused to write %d bytes to %s-%d in one operation, because the limit is %d", b.ID, o.Bytes, o.Topic, o.Partition, o.MaxBytes),
				fmt.Sprintf("raise %s of %s above that size, or divide the group or the transaction that the broker's log names", o.Setting, o.Topic))
		}
	}
}
