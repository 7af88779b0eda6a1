package node

import (
	"encoding/json"

	"sluice/broker/coordinator"
	"sluice/internal/addon/doctor/health"
)

// OversizeOperations returns the value of config.OversizeOperationsKey, or "" on a node that is no broker.
func (n *Node) OversizeOperations() string {
	if n.role == nil {
		return ""
	}
	all := []health.OversizeOperation{}
	for _, recent := range []func() (coordinator.Refusal, bool){n.groups.RecentRefusal, n.transactions.RecentRefusal, n.shareStates.RecentRefusal} {
		if r, ok := recent(); ok {
			all = append(all, health.OversizeOperation{Topic: r.Topic, Partition: r.Partition, Bytes: r.Bytes, MaxBytes: r.MaxBytes, Setting: r.Setting})
		}
	}
	text, _ := json.Marshal(all) // it has only strings and numbers
	return string(text)
}
