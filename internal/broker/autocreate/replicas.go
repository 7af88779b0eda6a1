package autocreate

import (
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/internal/contract/owntopic"
	"sluice/replication/metadata"
)

// Kafka's defaults for internal topics.
const (
	fullReplicas = 3
	fullMinISR   = 2
)

// peerGrace is how long after its start a combined node expects the other voters to register as
// brokers. They may never do so: they may be down, or be controllers only.
const peerGrace = 15 * time.Second

func countBrokers(image *metadata.Image) int { return len(slices.Collect(image.Brokers())) }

// expectedBrokers returns the cluster size that internal topics are created for. While it exceeds
// the registered brokers, creation fails and the client retries.
func (c Creator) expectedBrokers() int {
	cfg, registered := c.Config(), countBrokers(c.Controller.Image())
	if cfg.IsController && c.Uptime != nil && c.Uptime() < peerGrace {
		return max(registered, len(cfg.ControllerQuorumVoters))
	}
	return registered
}

// scaled raises the dev profile's single-node values for internal topics towards Kafka's defaults,
// as far as the number of brokers allows. Values that the operator has set stay.
func scaled(c *config.Broker, brokers int) *config.Broker {
	s := *c
	scale := func(prefix string, replicas *int16, minISR *int) {
		if !c.FromProfile(prefix + ".replication.factor") {
			return
		}
		*replicas = max(*replicas, int16(min(brokers, fullReplicas)))
		if minISR != nil && *replicas >= fullReplicas && c.FromProfile(prefix+".min.isr") {
			*minISR = fullMinISR
		}
	}
	scale("offsets.topic", &s.OffsetsTopicReplicationFactor, nil)
	scale("transaction.state.log", &s.TransactionStateLogReplicationFactor, &s.TransactionStateLogMinISR)
	scale("share.coordinator.state.topic", &s.ShareCoordinatorStateTopicReplicationFactor, &s.ShareCoordinatorStateTopicMinISR)
	return &s
}

// ReplicationCheck warns about internal topics that have fewer replicas than the cluster could
// hold, once for each topic and cluster size. The zero value is ready; calls must be serialized.
type ReplicationCheck struct{ warned map[string]int }

// Run checks a metadata image.
func (r *ReplicationCheck) Run(image *metadata.Image, log *zap.Logger) {
	want := min(countBrokers(image), fullReplicas)
	for _, name := range owntopic.Names() {
		t, ok := image.Topic(name)
		if !ok || r.warned[name] >= want {
			continue
		}
		have := want
		for i := range t.Partitions {
			have = min(have, len(t.Partitions[i].Replicas))
		}
		if have == want {
			continue
		}
		if r.warned == nil {
			r.warned = map[string]int{}
		}
		r.warned[name] = want
		log.Warn("internal topic has too few replicas: losing a broker can make groups, transactions, schemas or tiered records unavailable",
			zap.String("topic", name), zap.Int("replicas", have),
			zap.String("fix", fmt.Sprintf("sluice cluster reassign start %s --replicas %d", name, want)))
	}
}
