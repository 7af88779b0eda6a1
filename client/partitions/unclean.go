package partitions

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/protocol/ext/electwire"
	"sluice/protocol/logread"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/replication/partition"
)

// Kafka's unclean election takes the first live replica, however short its log. This file compares
// the logs first, so that the caller can show the loss, and then elects the most complete one.

// replicaTimeout keeps one silent broker from using up the caller's time.
const replicaTimeout = 10 * time.Second

// A Choice is the planned unclean election of one partition.
type Choice struct {
	Topic     string
	Partition int32
	// Err is ELECTION_NOT_NEEDED if the partition has a leader, and ELIGIBLE_LEADERS_NOT_AVAILABLE if no
	// replica is live. The fields below are then empty.
	Err          error
	Leader       int32
	LogEndOffset int64 // of Leader's log, from which offsets are reused; 0 if it has none
	// Loss says why acknowledged records may be lost. It is empty only if every replica has answered,
	// and none has a committed record that Leader lacks.
	Loss string

	kafkasChoice bool // a plain unclean election would pick Leader too
}

// PlanUnclean chooses the leaders of the partitions, in sorted order. It changes nothing.
func PlanUnclean(ctx context.Context, cl *kgo.Client, partitions kadm.TopicsSet) ([]Choice, error) {
	request := kmsg.NewPtrMetadataRequest() // not kadm's, which may be cached
	for _, topic := range partitions.Topics() {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	metadata, err := request.RequestWith(ctx, cl)
	if err != nil {
		return nil, client.Failed("describe the partitions", err, "")
	}
	asked := map[int32]kadm.TopicsSet{} // by live broker
	for _, b := range metadata.Brokers {
		asked[b.NodeID] = kadm.TopicsSet{}
	}
	described := map[topicpartition.Name]kmsg.MetadataResponseTopicPartition{}
	for _, t := range metadata.Topics {
		topic := client.Text(t.Topic)
		if err := client.Refused("describe topic "+topic, t.ErrorCode, nil); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			described[topicpartition.Of(topic, p.Partition)] = p
			for _, id := range p.Replicas {
				if set, live := asked[id]; live && p.Leader < 0 && partitions.Lookup(topic, p.Partition) {
					set.Add(topic, p.Partition)
				}
			}
		}
	}
	logs := describeLogs(ctx, cl, asked)
	var choices []Choice
	for _, t := range partitions.Sorted() {
		for _, index := range t.Partitions {
			key := topicpartition.Of(t.Topic, index)
			c := Choice{Topic: t.Topic, Partition: index}
			p, exists := described[key]
			live := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return asked[id] == nil })
			switch {
			case !exists:
				c.Err = kerr.UnknownTopicOrPartition
			case p.Leader >= 0:
				c.Err = kerr.ElectionNotNeeded
			case len(live) == 0:
				c.Err = kerr.EligibleLeadersNotAvailable
			default:
				c.choose(p, live, logs[key])
			}
			choices = append(choices, c)
		}
	}
	return choices, ctx.Err()
}

// describeLogs asks all brokers at once. It returns the logs that they have described, by broker.
func describeLogs(ctx context.Context, cl *kgo.Client, asked map[int32]kadm.TopicsSet) map[topicpartition.Name]map[int32]electwire.Log {
	ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var mu sync.Mutex // guards logs
	logs := map[topicpartition.Name]map[int32]electwire.Log{}
	for id, partitions := range asked {
		if len(partitions) == 0 {
			continue
		}
		asking.Go(func() {
			response, err := logEndsRequest(partitions).RequestWith(ctx, cl.Broker(int(id)))
			if err != nil {
				return // the choice names the replicas that have not answered
			}
			mu.Lock()
			defer mu.Unlock()
			for _, t := range response.Topics {
				for _, p := range t.Partitions {
					log, ok := electwire.Get[electwire.Log](&p.UnknownTags)
					if !ok && p.ErrorCode != 0 {
						continue
					}
					if !ok { // Kafka shows only the end, any of which may be committed
						log = electwire.Log{LogEndOffset: p.Offset, HighWatermark: p.Offset, LastEpoch: -1}
					}
					key := topicpartition.Of(t.Topic, p.Partition)
					if logs[key] == nil {
						logs[key] = map[int32]electwire.Log{}
					}
					logs[key][id] = log
				}
			}
		})
	}
	asking.Wait()
	return logs
}

func logEndsRequest(partitions kadm.TopicsSet) *kmsg.ListOffsetsRequest {
	var lookups logread.Lookups
	partitions.Sorted().Each(func(topic string, index int32) {
		lookups = append(lookups, logread.Lookup{Topic: topic, Partition: index, Timestamp: logread.Latest, AnyReplica: true})
	})
	request := lookups.Request()
	electwire.Put(&request.UnknownTags, electwire.Ask{})
	return request
}

// choose picks the leader among the live replicas, of which logs has those that have answered.
func (c *Choice) choose(p kmsg.MetadataResponseTopicPartition, live []int32, logs map[int32]electwire.Log) {
	// As the controller does, prefer a replica whose log directory is online.
	first := live[max(slices.IndexFunc(live, func(id int32) bool { return !slices.Contains(p.OfflineReplicas, id) }), 0)]
	c.Leader = first
	var committedEnd int64
	for log := range maps.Values(logs) {
		committedEnd = max(committedEnd, log.HighWatermark)
	}
	// A log with a gap leads only if every complete log lacks committed records too.
	candidates := slices.DeleteFunc(slices.Clone(live), func(id int32) bool {
		log, answered := logs[id]
		return !answered || log.Incomplete || log.LogEndOffset < committedEnd
	})
	all := slices.DeleteFunc(slices.Clone(live), func(id int32) bool { _, answered := logs[id]; return !answered })
	if len(all) > 0 {
		c.Leader = mostComplete(all, logs)
	}
	if logs[c.Leader].Incomplete && len(candidates) > 0 {
		c.Leader = mostComplete(candidates, logs)
	}
	best := logs[c.Leader]
	c.LogEndOffset, c.kafkasChoice = best.LogEndOffset, c.Leader == first

	var reasons []string
	for _, id := range p.Replicas {
		switch log, answered := logs[id]; {
		case !slices.Contains(live, id):
			reasons = append(reasons, fmt.Sprintf("broker %d is down", id))
		case !answered:
			reasons = append(reasons, fmt.Sprintf("broker %d shows no log", id))
		case log.Incomplete:
			reasons = append(reasons, fmt.Sprintf("broker %d has lost records", id))
		case log.HighWatermark > best.LogEndOffset:
			reasons = append(reasons, fmt.Sprintf("broker %d has committed up to offset %d in an earlier epoch", id, log.HighWatermark))
		}
	}
	c.Loss = strings.Join(reasons, ", ")
}

// mostComplete returns the first of the brokers with the most complete log.
func mostComplete(brokers []int32, logs map[int32]electwire.Log) int32 {
	positions := make([]partition.Position, len(brokers))
	for i, id := range brokers {
		log := logs[id]
		positions[i] = partition.Position{LogStartOffset: log.LogStartOffset, LogEndOffset: log.LogEndOffset, LastEpoch: record.LeaderEpoch(log.LastEpoch)}
	}
	return brokers[slices.Index(positions, slices.MaxFunc(positions, partition.Completeness(positions)))]
}

// ElectChosen carries out the choices, and returns the sorted results. If the controller is Kafka,
// a choice that it would not make itself fails with UNSUPPORTED_VERSION.
func ElectChosen(ctx context.Context, cl *kgo.Client, choices []Choice) ([]Election, error) {
	var results []Election
	var due []Choice
	for _, c := range choices {
		if c.Err != nil {
			results = append(results, Election{Topic: c.Topic, Partition: c.Partition, Err: c.Err})
			continue
		}
		due = append(due, c)
	}
	for chunk := range slices.Chunk(due, client.MaxChanges) {
		elected, err := sendElection(ctx, cl, designatedRequest(chunk))
		if errors.Is(err, kerr.InvalidRequest) {
			elected, err = electAsKafka(ctx, cl, chunk)
		}
		results = append(results, elected...)
		if err != nil {
			return sortElections(results), err
		}
	}
	return sortElections(results), nil
}

// designatedRequest takes sorted choices.
func designatedRequest(choices []Choice) *kmsg.ElectLeadersRequest {
	request := kmsg.NewPtrElectLeadersRequest()
	request.ElectionType = electwire.Designated
	leaders := map[string]electwire.Leaders{}
	for _, c := range choices {
		if leaders[c.Topic] == nil {
			request.Topics = append(request.Topics, kmsg.ElectLeadersRequestTopic{Topic: c.Topic})
		}
		t := &request.Topics[len(request.Topics)-1]
		t.Partitions = append(t.Partitions, c.Partition)
		leaders[c.Topic] = append(leaders[c.Topic], c.Leader)
	}
	for i := range request.Topics {
		electwire.Put(&request.Topics[i].UnknownTags, leaders[request.Topics[i].Topic])
	}
	return request
}

func electAsKafka(ctx context.Context, cl *kgo.Client, choices []Choice) (results []Election, err error) {
	same := kadm.TopicsSet{}
	for _, c := range choices {
		if c.kafkasChoice {
			same.Add(c.Topic, c.Partition)
			continue
		}
		results = append(results, Election{c.Topic, c.Partition, kerr.UnsupportedVersion,
			fmt.Sprintf("This controller would elect another replica than broker %d, which has the longest log; it has to come first in the assignment.", c.Leader)})
	}
	if len(same) == 0 {
		return results, nil
	}
	elected, err := Elect(ctx, cl, same, true)
	return append(results, elected...), err
}
