package queue

// Queues as declarations: what differs from a Spec, and the Spec of an existing queue.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/contract/queuewire"
)

// Pending returns the group configs that a queue lacks to match a Spec, once the broker has confirmed
// that it would accept them. exists is false if the queue is missing or not started, in which case
// Create replaces its configs.
func (c *Client) Pending(ctx context.Context, s Spec) (configs map[string]string, exists bool, err error) {
	if err := s.check(); err != nil {
		return nil, false, err
	}
	current, err := c.settings(ctx, s.Name)
	if err == nil {
		var topics []string
		topics, err = c.topics(ctx, s.Name)
		exists = len(topics) > 0
	}
	if err != nil && !errors.Is(err, ErrNotFound) {
		return nil, false, err
	}
	configs = s.groupConfigs()
	if exists {
		maps.DeleteFunc(configs, func(key, value string) bool { return current[key] == value })
		// A dead-letter topic is Create's to make, so a queue keeps the one that it has. It can gain a
		// dead-letter queue, or change to another: a new delivery limit would otherwise drop records.
		toQueue, err := c.hasDeadLetterQueue(ctx, s.Name, current)
		if err != nil {
			return nil, false, err
		}
		if !s.DeadLettersReady || current[deadLetterTopicKey] != "" && !toQueue {
			delete(configs, deadLetterTopicKey)
		}
	} else if q := s.ownParts(); q.DeadLetterTopic != "" {
		found, err := c.snapshot(ctx, q)
		if err := cmp.Or(err, found.hidden); err != nil {
			return nil, false, err
		}
		if err := c.checkDeadLetters(ctx, q, found.deadLetters); err != nil {
			return nil, false, err
		}
	}
	if len(configs) == 0 {
		return nil, exists, nil
	}
	request := setting(s.Name, configs).Request()
	request.ValidateOnly = true
	return configs, exists, c.alterGroup(ctx, request)
}

// Update sets group configs of a queue, and keeps the others.
func (c *Client) Update(ctx context.Context, name string, configs map[string]string) error {
	return c.alterGroup(ctx, setting(name, configs).Request())
}

// LostDeadLetterTopic returns the dead-letter topic of a Spec if the existing queue names it too, and
// it is missing. Otherwise it returns "".
func (c *Client) LostDeadLetterTopic(ctx context.Context, s Spec) (string, error) {
	topic := s.ownParts().DeadLetterTopic
	if first, listed := c.known.starts.Lookup(topic, 0); topic == "" || listed && first.Err == nil {
		return "", nil
	}
	if _, err := c.layout(ctx, topic); !isMissing(err) {
		return "", refusal("describe topic "+topic, ignore(err, kerr.TopicAuthorizationFailed), nil)
	}
	configs, err := c.settings(ctx, s.Name)
	if configs[deadLetterTopicKey] != topic {
		return "", err
	}
	return topic, nil
}

// CreateDeadLetterTopic creates the dead-letter topic of a Spec as Create does, unless it exists.
func (c *Client) CreateDeadLetterTopic(ctx context.Context, s Spec) error {
	found, err := c.snapshot(ctx, s.ownParts())
	if err := cmp.Or(err, found.hidden, found.source.denied); err != nil {
		return err
	}
	return c.ensureTopics(ctx, s.missingDeadLetters(found, found.source.configs)...)
}

// SpecOf returns a Spec that gives a queue the same group configs. It has no settings of topics.
func SpecOf(d Description) Spec {
	duration := func(keys ...string) (found time.Duration) {
		for _, key := range keys {
			if ms, err := strconv.ParseInt(d.Configs[key], 10, 40); err == nil && ms > 0 {
				found = time.Duration(ms) * time.Millisecond
			}
		}
		return found
	}
	list := func(key string) []string {
		return strings.FieldsFunc(d.Configs[key], func(r rune) bool { return r == ',' })
	}
	s := Spec{
		Name: d.Name, FIFO: d.Configs[queuewire.KeyOrder] == "true" && d.Configs[queuewire.DedupHeader] != "",
		Delay: duration(queuewire.DelayMs), Backoff: duration(queuewire.BackoffMs), TTL: duration(queuewire.TTLMs),
		Lock: duration(kafkaLockKey, queuewire.LockMs), Bind: list(queuewire.FilterKey), BindHeaders: list(queuewire.FilterHeaders),
		NoDeadLetters: d.DeadLetterTopic == "", DeadLettersReady: d.toQueue,
	}
	if s.Backoff > 0 {
		s.MaxBackoff = duration(queuewire.BackoffMaxMs)
	}
	s.AnyHeader = d.Configs[queuewire.FilterMatch] == "any" && len(s.BindHeaders) > 0
	for _, key := range []string{kafkaDeliveriesKey, queuewire.MaxDeliveries} {
		if n, err := strconv.Atoi(d.Configs[key]); err == nil {
			s.MaxDeliveries = n
		}
	}
	if d.DeadLetterTopic != defaultDeadLetterTopic(d.Name) || d.toQueue {
		s.DeadLetterTopic = d.DeadLetterTopic
	}
	if len(d.Topics) > 0 && !slices.Contains(d.Topics, d.Name) {
		s.Topic = d.Topics[0]
	}
	implied := s.groupConfigs()
	s.Configs = map[string]string{}
	maps.Copy(s.Configs, d.Configs)
	for key := range implied {
		s.Configs[key] = d.Configs[key] // "" if the queue lacks it
	}
	maps.DeleteFunc(s.Configs, func(key, value string) bool { return implied[key] == value })
	return s
}

// AdoptTopicConfigs sets the fields of a Spec that give the queue's own topic these configs. If Create
// would add others, it changes nothing and returns false.
func (s *Spec) AdoptTopicConfigs(configs map[string]string) bool {
	trial := Spec{Name: s.Name, DeleteOnAck: configs[queuewire.DeleteOnAck] == "true"}
	implied := trial.sourceConfigs()
	for _, key := range append(slices.Collect(maps.Keys(implied)), retentionKey) {
		if _, set := configs[key]; !set {
			return false
		}
	}
	s.DeleteOnAck = trial.DeleteOnAck
	s.TopicConfigs = maps.Clone(configs)
	maps.DeleteFunc(s.TopicConfigs, func(key, value string) bool { return implied[key] != nil && *implied[key] == value })
	return true
}
