package autocreate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/protocol/ext/owntopic"
	"sluice/replication/isr"
	"sluice/replication/metadata"
)

// peerGrace is how long after its start a node expects other brokers to register. They may never do
// so: they may be down, be controllers only, or not exist.
const peerGrace = 15 * time.Second

// AwaitBrokersFor is AwaitBrokers, if one of the topics leaves its replication factor to the controller.
func (c Creator) AwaitBrokersFor(ctx context.Context, topics []kmsg.CreateTopicsRequestTopic) {
	if slices.ContainsFunc(topics, func(t kmsg.CreateTopicsRequestTopic) bool {
		return t.ReplicationFactor == -1 && len(t.ReplicaAssignment) == 0
	}) {
		c.AwaitBrokers(ctx)
	}
}

// AwaitBrokers keeps the first broker of a new cluster from creating topics with fewer replicas than
// they would get a moment later. Nothing says how many brokers will come, so it goes by the number of
// controllers and the replicas of the offsets topic, and waits at most until peerGrace is over.
func (c Creator) AwaitBrokers(ctx context.Context) {
	cfg := c.Config()
	// The controller itself counts on the voters of combined nodes.
	combined := cfg.IsController && len(cfg.ControllerQuorumBootstrapServers) <= 1
	if combined || cfg.DefaultReplicationFactorSet || c.NewCluster == nil || !c.NewCluster() {
		return
	}
	controllers := max(len(cfg.ControllerQuorumVoters), len(cfg.ControllerQuorumBootstrapServers))
	expected := min(max(controllers, int(cfg.OffsetsTopicReplicationFactor)), isr.SafeReplicas)
	ctx, cancel := context.WithTimeout(ctx, peerGrace-c.Uptime())
	defer cancel()
	_ = probing.Until(ctx, func() bool { return countBrokers(c.Controller.Image()) >= expected }) // else the cluster is that small
}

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
		if c.FromProfile(prefix + ".replication.factor") {
			*replicas = max(*replicas, int16(min(brokers, isr.SafeReplicas)))
		}
		if minISR != nil && *replicas >= isr.SafeReplicas && c.FromProfile(prefix+".min.isr") {
			*minISR = isr.SafeMinimum
		}
	}
	scale("offsets.topic", &s.OffsetsTopicReplicationFactor, nil)
	scale("transaction.state.log", &s.TransactionStateLogReplicationFactor, &s.TransactionStateLogMinISR)
	scale("share.coordinator.state.topic", &s.ShareCoordinatorStateTopicReplicationFactor, &s.ShareCoordinatorStateTopicMinISR)
	return &s
}

// ReplicationCheck warns about internal topics for which the operator has set fewer replicas than the
// cluster could hold, once for each topic and cluster size. The zero value is ready; calls must be
// serialized.
type ReplicationCheck struct{ warned map[string]int }

// Run checks a metadata image.
func (r *ReplicationCheck) Run(image *metadata.Image, cfg *config.Broker, log *zap.Logger) {
	want := min(countBrokers(image), isr.SafeReplicas)
	for _, name := range owntopic.Names() {
		t, ok := image.Topic(name)
		if !ok || r.warned[name] >= want || grows(name, cfg) {
			continue
		}
		have := fewestReplicas(t)
		if have >= want {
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

func fewestReplicas(t *metadata.Topic) int {
	fewest := isr.SafeReplicas
	for i := range t.Partitions {
		fewest = min(fewest, len(t.Partitions[i].Replicas))
	}
	return fewest
}
