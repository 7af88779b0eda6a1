package autocreate

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/internal/retry"
	"sluice/protocol/logread"
	"sluice/replication/metadata"
)

// propagationTimeout limits how long a stalled broker can delay a CreateTopics response.
const propagationTimeout = 2 * time.Second

var probing = retry.Policy{First: time.Millisecond, Max: 50 * time.Millisecond}

// AwaitPropagation waits until every unfenced broker serves the topics that a client's request
// created, so that the client can use them immediately. It is best effort, as the topics exist
// either way: it skips unreachable brokers and uses at most half of the request's timeout.
func (c Creator) AwaitPropagation(ctx context.Context, self metadata.BrokerID, peers backend.Peers,
	request *kmsg.CreateTopicsRequest, response *kmsg.CreateTopicsResponse,
) {
	if request.ValidateOnly {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, min(propagationTimeout, time.Duration(request.TimeoutMillis/2)*time.Millisecond))
	defer cancel()
	topics := c.awaitLocally(ctx, response.Topics)
	var probes sync.WaitGroup
	for broker := range c.Controller.Image().Brokers() {
		if len(topics) > 0 && broker.ID != self && !broker.Fenced {
			probes.Go(func() { _ = probing.Until(ctx, func() bool { return !lagging(ctx, peers, broker.ID, topics) }) })
		}
	}
	probes.Wait()
}

// awaitLocally returns the created topics that this node applied before ctx ended.
func (c Creator) awaitLocally(ctx context.Context, results []kmsg.CreateTopicsResponseTopic) (topics []*metadata.Topic) {
	for _, result := range results {
		if result.ErrorCode != 0 {
			continue
		}
		_ = probing.Until(ctx, func() bool {
			topic, ok := c.Controller.Image().Topic(result.Topic)
			// The id, present since version 7, distinguishes a deleted topic of the same name.
			ok = ok && (result.TopicID == [16]byte{} || result.TopicID == topic.ID) && c.applied(topic.Name)
			if ok {
				topics = append(topics, topic)
			}
			return ok
		})
	}
	return topics
}

// lagging reports whether a broker responds but has not yet applied one of the topics. It probes
// with ListOffsets because Metadata shows a topic before its logs are open.
func lagging(ctx context.Context, peers backend.Peers, broker metadata.BrokerID, topics []*metadata.Topic) bool {
	var probes logread.Lookups
	leads := map[string]bool{}
	for _, topic := range topics {
		probe := logread.Lookup{Topic: topic.Name, Timestamp: logread.Latest}
		for index, p := range slices.Backward(topic.Partitions) {
			if p.Leader == broker {
				probe.Partition = int32(index)
				leads[topic.Name] = true
				break
			}
		}
		probes = append(probes, probe)
	}
	found, err := probes.Send(ctx, logread.Broker(peers.Request, broker))
	if err != nil {
		return false
	}
	return slices.ContainsFunc(found, func(p logread.Found) bool {
		return errors.Is(p.Err, kerr.UnknownTopicOrPartition) || errors.Is(p.Err, kerr.NotLeaderForPartition) && leads[p.Topic]
	})
}
