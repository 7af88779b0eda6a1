package autocreate

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// CapReplicas applies sluice.cap.replication.factor to a request that the controller is about to
// run. Without the setting it only logs: some tools retry a refusal for ever and report nothing.
// Explicit assignments are left alone, and the caller's request is not modified.
func (c Creator) CapReplicas(request *kmsg.CreateTopicsRequest, clientID string) *kmsg.CreateTopicsRequest {
	// Fenced brokers count, as they do for placement: an outage must not lower a topic's replicas.
	cfg, brokers := c.Config(), len(slices.Collect(c.Controller.Image().Brokers()))
	capped := *request
	capped.Topics = slices.Clone(request.Topics)
	var names []string
	for i, t := range request.Topics {
		wanted := t.ReplicationFactor
		if wanted == -1 {
			wanted = cfg.DefaultReplicationFactor
		}
		if len(t.ReplicaAssignment) == 0 && brokers > 0 && int(wanted) > brokers {
			capped.Topics[i].ReplicationFactor = int16(brokers)
			names = append(names, t.Topic)
		}
	}
	switch {
	case names == nil:
	case cfg.CapReplicationFactor:
		withRequest(c.Log.failures, names, clientID).Warn(
			"more replicas requested than there are brokers; sluice.cap.replication.factor lowers the number", zap.Int("replicas", brokers))
		return &capped
	case brokers == 1:
		withRequest(c.Log.failures, names, clientID).Warn(
			"more replicas requested than there are brokers; refusing. For development, set sluice.cap.replication.factor=true")
	}
	return request
}
