package sqs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/sqs/sqswire"
	"sluice/broker/share/jobcall"
	"sluice/internal/auth/acl"
	"sluice/internal/retry"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// patience is how long a request is retried while a leader moves or loads. It outlasts the default
// broker.session.timeout.ms, after which a crashed leader is replaced.
const patience = 15 * time.Second

var backoff = retry.Policy{First: 5 * time.Millisecond, Max: 250 * time.Millisecond}

// A shard is some partitions of one topic that have the same leader.
type shard struct {
	topic      *metadata.Topic
	leader     metadata.BrokerID
	partitions []int32
}

// shards returns all of a queue's partitions, in a random order so that none starves.
func (c *call) shards(q *queue) (all []shard, err error) {
	topics, err := c.topics(q)
	for _, t := range topics {
		led := map[metadata.BrokerID][]int32{}
		for _, index := range rand.Perm(len(t.Partitions)) {
			leader := t.Partitions[index].Leader
			led[leader] = append(led[leader], int32(index))
		}
		for leader, partitions := range led {
			all = append(all, shard{t, leader, partitions})
		}
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all, err
}

// callShard makes one attempt at an operation of package jobcall.
func (c *call) callShard(q *queue, s shard, op kmsg.Key, request jobcall.Call, batch []byte) (result jobcall.Result, batches []byte, err error) {
	if s.leader < 0 {
		return result, nil, kerr.LeaderNotAvailable
	}
	request.Queue = q.name
	request.Topic = s.topic.ID
	request.Partitions = s.partitions
	ctx, stop := c.whileLive(s.leader)
	defer stop()
	body, err := c.Brokers.CallJobs(ctx, int32(s.leader), c.user, clientID, op, jobcall.Encode(&request, batch))
	if err != nil && errors.Is(context.Cause(ctx), errLeaderFenced) {
		return result, nil, errLeaderFenced
	}
	if err != nil {
		return result, nil, c.explain(err, op, q, s.topic.Name)
	}
	batches, err = jobcall.Decode(body, &result)
	return result, batches, err
}

var errLeaderFenced = kafkaerr.New(kerr.LeaderNotAvailable, "The partition's leader has stopped responding.")

// whileLive returns a context that ends once the controller has fenced a broker. A call to one that is frozen or
// cut off would otherwise use up the request's time, although its partitions have new leaders.
func (c *call) whileLive(id metadata.BrokerID) (_ context.Context, stop func()) {
	if int32(id) == c.NodeID {
		return c.ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(c.ctx)
	watch := time.AfterFunc(backoff.Max, func() { // most calls end sooner, and need no goroutine
		_ = retry.Every(backoff.Max).Until(ctx, func() bool { // it fails only if the call has ended
			b, registered := c.Image().Broker(id)
			return !registered || b.Fenced
		})
		cancel(errLeaderFenced)
	})
	return ctx, func() {
		watch.Stop()
		cancel(nil)
	}
}

// explain rewords a leader's refusal of an operation of package jobcall.
func (c *call) explain(err error, op kmsg.Key, q *queue, topic string) error {
	switch {
	case errors.Is(err, kerr.InvalidConfig): // the leader's metadata is behind this node's, or ahead of it
		return kafkaerr.New(kerr.LeaderNotAvailable, "The partition's leader does not know the queue.")
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return c.lacks(acl.Read, "group", q.name)
	case errors.Is(err, kerr.TopicAuthorizationFailed) && op == jobcall.Send:
		return c.lacks(acl.Write, "topic", topic)
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return c.lacks(acl.Read, "topic", topic)
	}
	return err
}

// callPartition runs an operation on a partition's leader, wherever that is or moves to.
func (c *call) callPartition(q *queue, topic uuid.UUID, index int32, op kmsg.Key, request jobcall.Call, batch []byte) (result jobcall.Result, err error) {
	err = c.retry(q, func() error {
		t, exists := c.Image().TopicByID(topic)
		if !exists || int(index) >= len(t.Partitions) {
			return sqswire.ErrNoQueue
		}
		result, _, err = c.callShard(q, shard{t, t.Partitions[index].Leader, []int32{index}}, op, request, batch)
		return err
	})
	return result, err
}

// retry repeats a step on a queue until it succeeds, fails through the caller's fault, or has failed
// for too long.
func (c *call) retry(q *queue, step func() error) (err error) {
	var giveUp time.Duration // counted from the first failure, which may end a long poll
	for range backoff.On(c.Clock).Loop(c.ctx) {
		err = step()
		if err == nil || sqswire.ErrorFrom(err).SenderFault() {
			return err
		}
		if c.lookUp(q.name) == nil {
			return sqswire.ErrNoQueue
		}
		giveUp = cmp.Or(giveUp, c.Clock.Elapsed()+patience)
		if c.Clock.Elapsed() >= giveUp || c.stopping.Err() != nil {
			break
		}
	}
	return err
}

// mayBeUnstarted reports whether a leader's error can mean that the queue is not started. As in Kafka,
// it has no better code for a partition of which the group has no state.
func mayBeUnstarted(err error) bool { return errors.Is(err, kerr.UnknownServerError) }

// withKafka calls use with a Kafka client that acts as the caller.
func (c *call) withKafka(use func(*kgo.Client) error) error {
	kafka, err := c.Brokers.NewClient(c.ctx, c.user, c.NodeID, kgo.ClientID(clientID), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer kafka.Close()
	return use(kafka)
}

// alterGroup sets configs of a queue's group, and removes those whose value is "". It fails with
// INVALID_UPDATE_VERSION if one of them is no longer as in q. It returns once this node's metadata has
// the change, so that the caller's next request does too.
func (c *call) alterGroup(q *queue, configs map[string]string) error {
	if err := checkLengths(configs); err != nil {
		return err
	}
	keys := slices.Sorted(maps.Keys(configs))
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: q.name}
	for _, key := range keys {
		entry := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(configs[key])}
		if configs[key] == "" {
			entry = kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete}
		}
		queuewire.Put(&entry.UnknownTags, queuewire.Expect{Value: []byte(q.configs[key])})
		resource.Configs = append(resource.Configs, entry)
	}
	differ := func(others map[string]string) bool {
		return slices.ContainsFunc(keys, func(key string) bool { return others[key] != q.configs[key] })
	}
	err := c.alter(resource)
	if err == nil && differ(configs) {
		c.awaitMetadata(func() bool { return differ(groupConfigs(c.Image(), q.name)) })
	}
	return err
}

// checkLengths refuses a value that is too long for a config. Only JSON with many escapes can be.
func checkLengths(configs map[string]string) error {
	for _, value := range configs {
		if len(value) > math.MaxInt16 {
			return sqswire.InvalidAttributeValue.Errorf("A queue's tags, and its attributes, may each take %d bytes as JSON.", math.MaxInt16)
		}
	}
	return nil
}

func (c *call) alter(resource kmsg.IncrementalAlterConfigsRequestResource) error {
	return c.withKafka(func(kafka *kgo.Client) error {
		request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
		response, err := request.RequestWith(c.ctx, kafka)
		if err != nil {
			return err
		}
		for _, r := range response.Resources {
			err = cmp.Or(err, kafkaerr.FromResponse(r.ErrorCode, r.ErrorMessage))
		}
		return err
	})
}

// awaitMetadata waits briefly for a committed change to reach this node. It does not fail: somebody
// else may have changed the same thing since.
func (c *call) awaitMetadata(arrived func() bool) {
	_ = retry.Policy{First: time.Millisecond, Max: backoff.Max, Patience: 2 * time.Second, Clock: c.Clock}.Until(c.ctx, arrived)
}
