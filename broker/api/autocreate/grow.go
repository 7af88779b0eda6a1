package autocreate

// Nobody chooses when an internal topic is created, so the first broker of a cluster would keep the only
// copy of all offsets and schemas. The service in this file adds replicas as brokers join, and replaces or
// removes those of unregistered brokers, unless the operator has set the topic's replication factor. It
// stores nothing, so any broker can go on where another has stopped.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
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
	return g.reassignments(image, cfg) != nil || outdatedMinimums(image, cfg) != nil
}

// Step starts the reassignments, and removes the stored minimums that no longer fit.
func (g *Growth) Step(ctx context.Context) (service.Due, error) {
	c := g.Creator
	image, cfg := c.Controller.Image(), c.Config()
	ctx, cancel := context.WithTimeout(ctx, time.Duration(cfg.RequestTimeoutMs)*time.Millisecond)
	defer cancel()
	return service.After(growthInterval), cmp.Or(c.reassign(ctx, g.reassignments(image, cfg)), c.alter(ctx, outdatedMinimums(image, cfg)))
}

// reassignments returns those of the partitions that have other replicas than the available brokers allow.
func (g *Growth) reassignments(image *metadata.Image, cfg *config.Broker) (topics []kmsg.AlterPartitionAssignmentsRequestTopic) {
	g.mu.Lock()
	defer g.mu.Unlock()
	available := slices.DeleteFunc(slices.Collect(image.Brokers()), func(b *metadata.Broker) bool {
		return b.Fenced || b.InControlledShutdown || !b.HasUncordonedDirectory()
	})
	hasRoom := func(p metadata.Partition) bool {
		kept := without(p.Replicas, p.Removing, image.Unregistered(&p))
		return len(kept) < isr.SafeReplicas && slices.ContainsFunc(available, func(b *metadata.Broker) bool { return !slices.Contains(kept, b.ID) })
	}
	passedOver := map[uuid.UUID]map[metadata.BrokerID]bool{}
	for _, name := range GrowingTopics(cfg) {
		t, exists := image.Topic(name)
		if !exists {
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
		if moves := movesOf(image, t, available, candidates); moves != nil {
			topics = append(topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: name, Partitions: moves})
		}
	}
	g.passedOver = passedOver
	return topics
}

// movesOf adds candidates to a topic's partitions, and puts available brokers in place of unregistered ones.
func movesOf(image *metadata.Image, t *metadata.Topic, available, candidates []*metadata.Broker) (moves []kmsg.AlterPartitionAssignmentsRequestTopicPartition) {
	added := map[metadata.BrokerID]int{}
	refused := func(id metadata.BrokerID) bool { // by the controller, in any new assignment
		b, registered := image.Broker(id)
		return !registered || !b.HasUncordonedDirectory()
	}
	for i, p := range t.Partitions {
		target := without(p.Replicas, p.Removing)
		replicas, from := without(target, image.Unregistered(&p)), candidates
		if len(replicas) < len(target) {
			from = available
		} else if len(p.Adding)+len(p.Removing) > 0 {
			continue // an operator's reassignment must not be replaced while it can complete
		}
		// Without a leader there is nothing to copy, and an unregistered broker may have the only copy.
		if p.Leader == metadata.NoBroker || slices.ContainsFunc(replicas, refused) {
			continue
		}
		if replicas = extended(image, replicas, from, added); len(replicas) > 0 && !slices.Equal(replicas, target) {
			move := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(i)}
			for _, id := range replicas {
				move.Replicas = append(move.Replicas, int32(id))
			}
			moves = append(moves, move)
		}
	}
	return moves
}

func without(replicas []metadata.BrokerID, others ...[]metadata.BrokerID) []metadata.BrokerID {
	dropped := slices.Concat(others...)
	return slices.DeleteFunc(slices.Clone(replicas), func(id metadata.BrokerID) bool { return slices.Contains(dropped, id) })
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
		return fmt.Errorf("change the replicas of the internal topics: %w", err)
	}
	for _, t := range topics {
		c.Log.events.Info("the brokers have changed; reassigning an internal topic",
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
		return fmt.Errorf("unset %s of the internal topics: %w", minISRKey, err)
	}
	return nil
}

// GrowingTopics returns the internal topics whose replication factor the operator has left to the brokers.
func GrowingTopics(cfg *config.Broker) []string {
	return slices.DeleteFunc(owntopic.Names(), func(name string) bool {
		return cfg.ChosenFor(name).Factor != 0 || name == owntopic.Catalog && cfg.Remote() == nil
	})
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

// outdatedMinimums returns the removal of each min.insync.replicas that Template has given a topic for another
// number of brokers. The unset minimum then follows each partition.
func outdatedMinimums(image *metadata.Image, cfg *config.Broker) (topics []kmsg.IncrementalAlterConfigsRequestResource) {
	for _, name := range owntopic.Names() {
		t, exists := image.Topic(name)
		stored := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: name})[minISRKey]
		if !exists || name == owntopic.Offsets || !isr.IsStoredDefault(stored) || cfg.ChosenFor(name).Minimum != 0 {
			continue
		}
		outdated := func(p metadata.Partition) bool {
			return strconv.Itoa(isr.Minimum(isr.Unset, p.Replicas, p.Adding, p.Removing, image.Unregistered(&p))) != stored
		}
		// The change clears the eligible leader replicas, which a partition without a leader is waiting for.
		leaderless := func(p metadata.Partition) bool { return p.Leader == metadata.NoBroker }
		if slices.ContainsFunc(t.Partitions, outdated) && !slices.ContainsFunc(t.Partitions, leaderless) {
			topics = append(topics, kmsg.IncrementalAlterConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name,
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: minISRKey, Op: kmsg.IncrementalAlterConfigOpDelete}},
			})
		}
	}
	return topics
}
