package autocreate

// Nobody chooses when an internal topic is created, so the first broker of a cluster would keep the only
// copy of all offsets and schemas. The service in this file adds replicas as brokers join, unless the
// operator has set the topic's replication factor. It stores nothing, so any broker can go on where
// another has stopped.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/service"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/uuid"
	"sluice/replication/balance"
	"sluice/replication/isr"
	"sluice/replication/metadata"
)

const (
	minISRKey = "min.insync.replicas"
	// growthInterval lets this node's metadata show a step's changes before the next step.
	growthInterval = time.Second
)

// Growth is the service. It must not be copied.
type Growth struct {
	Creator Creator

	mu sync.Mutex
	// passedOver has, by topic ID, the brokers that were available when the topic last needed no replica, and
	// have been ever since. An operator who takes replicas from one of them is about to remove it, so it
	// must not get them back.
	passedOver map[uuid.UUID]map[metadata.BrokerID]bool
}

// HasWork reports whether Step has work. Every broker calls it with each image.
func (g *Growth) HasWork(image *metadata.Image) bool {
	cfg := g.Creator.Config()
	return addedReplicas(image, g.growing(image, cfg)) != nil || raisedMinimums(image, cfg) != nil
}

// Step starts the reassignments, and raises the minimums of the topics that have completed theirs.
func (g *Growth) Step(ctx context.Context) (service.Due, error) {
	c := g.Creator
	image, cfg := c.Controller.Image(), c.Config()
	ctx, cancel := context.WithTimeout(ctx, time.Duration(cfg.RequestTimeoutMs)*time.Millisecond)
	defer cancel()
	return service.After(growthInterval), cmp.Or(c.reassign(ctx, addedReplicas(image, g.growing(image, cfg))), c.alter(ctx, raisedMinimums(image, cfg)))
}

// A growingTopic lacks replicas, which the candidates may get.
type growingTopic struct {
	*metadata.Topic
	candidates []*metadata.Broker
}

// growing returns the internal topics that have fewer replicas than the available brokers allow.
func (g *Growth) growing(image *metadata.Image, cfg *config.Broker) (topics []growingTopic) {
	g.mu.Lock()
	defer g.mu.Unlock()
	available := slices.DeleteFunc(slices.Collect(image.Brokers()), func(b *metadata.Broker) bool {
		return b.Fenced || b.InControlledShutdown || !b.HasUncordonedDirectory()
	})
	hasRoom := func(p metadata.Partition) bool {
		return len(p.Replicas) < isr.SafeReplicas &&
			slices.ContainsFunc(available, func(b *metadata.Broker) bool { return !slices.Contains(p.Replicas, b.ID) })
	}
	passedOver := map[uuid.UUID]map[metadata.BrokerID]bool{}
	for _, name := range owntopic.Names() {
		t, exists := image.Topic(name)
		if !exists || !grows(name, cfg) {
			continue
		}
		passedOver[t.ID] = map[metadata.BrokerID]bool{}
		complete := !slices.ContainsFunc(t.Partitions, hasRoom)
		var candidates []*metadata.Broker
		for _, b := range available {
			if complete || g.passedOver[t.ID][b.ID] {
				passedOver[t.ID][b.ID] = true
			} else {
				candidates = append(candidates, b)
			}
		}
		if candidates != nil {
			topics = append(topics, growingTopic{t, candidates})
		}
	}
	g.passedOver = passedOver
	return topics
}

func (c Creator) reassign(ctx context.Context, topics []kmsg.AlterPartitionAssignmentsRequestTopic) error {
	if topics == nil {
		return nil
	}
	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.Topics = topics
	response, err := c.Channel.Request(ctx, request)
	if err == nil {
		refusal := balance.FirstRefusal(response)
		err = kafkaerr.FromResponse(refusal.Code, refusal.Message)
	}
	if err != nil {
		return fmt.Errorf("add replicas to the internal topics: %w", err)
	}
	for _, t := range topics {
		c.Log.events.Info("the cluster has grown; adding replicas to an internal topic",
			zap.String("topic", t.Topic), zap.Int("replicas", len(t.Partitions[0].Replicas)))
	}
	return nil
}

func (c Creator) alter(ctx context.Context, topics []kmsg.IncrementalAlterConfigsRequestResource) error {
	if topics == nil {
		return nil
	}
	response, err := c.Channel.Request(ctx, &kmsg.IncrementalAlterConfigsRequest{Resources: topics})
	if err == nil {
		for _, r := range response.(*kmsg.IncrementalAlterConfigsResponse).Resources {
			err = cmp.Or(err, kafkaerr.FromResponse(r.ErrorCode, r.ErrorMessage))
		}
	}
	if err != nil {
		return fmt.Errorf("raise %s of the internal topics: %w", minISRKey, err)
	}
	return nil
}

// GrowingTopics returns the internal topics to which Growth adds replicas. A drain may take those away again.
func GrowingTopics(cfg *config.Broker) []string {
	return slices.DeleteFunc(slices.Clone(owntopic.Names()), func(name string) bool { return !grows(name, cfg) })
}

// grows reports whether the operator has left the replication factor of an internal topic to the brokers.
func grows(name string, cfg *config.Broker) bool {
	switch remote := cfg.Remote(); {
	case name == owntopic.Transactions:
		return !cfg.IsChosen("transaction.state.log.replication.factor")
	case name == owntopic.ShareState:
		return !cfg.IsChosen("share.coordinator.state.topic.replication.factor")
	case name == owntopic.Catalog && (remote == nil || remote.MetadataReplicationFactor != 0):
		return false
	}
	return !cfg.IsChosen("offsets.topic.replication.factor")
}

// addedReplicas returns the reassignments of the partitions that can have more replicas.
func addedReplicas(image *metadata.Image, growing []growingTopic) (topics []kmsg.AlterPartitionAssignmentsRequestTopic) {
	for _, t := range growing {
		moves := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: t.Name}
		added := map[metadata.BrokerID]int{}
		for i, p := range t.Partitions {
			// Without a leader there is nothing to copy, and an operator's reassignment must not be replaced.
			if p.Leader == metadata.NoBroker || len(p.Adding)+len(p.Removing) > 0 {
				continue
			}
			if replicas := extended(image, p.Replicas, t.candidates, added); len(replicas) > len(p.Replicas) {
				move := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(i)}
				for _, id := range replicas {
					move.Replicas = append(move.Replicas, int32(id))
				}
				moves.Partitions = append(moves.Partitions, move)
			}
		}
		if moves.Partitions != nil {
			topics = append(topics, moves)
		}
	}
	return topics
}

// extended fills up a partition's replicas with candidates. It prefers other racks, and then the
// brokers that have been added least often, which it counts in added.
func extended(image *metadata.Image, replicas []metadata.BrokerID, candidates []*metadata.Broker, added map[metadata.BrokerID]int) []metadata.BrokerID {
	inRackOf := func(b *metadata.Broker) (count int) {
		for _, id := range replicas {
			if other, registered := image.Broker(id); registered && other.Rack == b.Rack {
				count++
			}
		}
		return count
	}
	for len(replicas) < isr.SafeReplicas {
		free := slices.DeleteFunc(slices.Clone(candidates), func(b *metadata.Broker) bool { return slices.Contains(replicas, b.ID) })
		if len(free) == 0 {
			break
		}
		best := slices.MinFunc(free, func(a, b *metadata.Broker) int { return cmp.Or(inRackOf(a)-inRackOf(b), added[a.ID]-added[b.ID]) })
		added[best.ID]++
		replicas = append(slices.Clone(replicas), best.ID)
	}
	return replicas
}

// raisedMinimums returns the changes to the internal topics that have three replicas, and still the
// min.insync.replicas of a smaller cluster. An earlier change would stop writes until the copies are done.
func raisedMinimums(image *metadata.Image, cfg *config.Broker) (topics []kmsg.IncrementalAlterConfigsRequestResource) {
	unready := func(p metadata.Partition) bool {
		return len(p.ISR) < isr.SafeReplicas || len(p.Adding)+len(p.Removing) > 0
	}
	for _, name := range owntopic.Names() {
		t, exists := image.Topic(name)
		stored := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: name})[minISRKey]
		if !exists || stored != isr.StoredDefault || slices.ContainsFunc(t.Partitions, unready) || name == owntopic.Catalog && cfg.Remote() == nil {
			continue
		}
		for _, wanted := range Template(name, scaled(cfg, isr.SafeReplicas)).Configs {
			if wanted.Name == minISRKey && *wanted.Value != stored {
				topics = append(topics, kmsg.IncrementalAlterConfigsRequestResource{
					ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
					Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: minISRKey, Value: wanted.Value}},
				})
			}
		}
	}
	return topics
}
