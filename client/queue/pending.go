package queue

// What an existing queue lacks to match a Spec. A field that the Spec does not state keeps its value.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/protocol/ext/queuewire"
)

// A Change makes a queue match a Spec.
type Change struct {
	// Exists is false if the queue is missing or not started. Create then replaces its configs.
	Exists bool
	// DeadLetterTopic is missing, unless it is "". CreateDeadLetterTopic must precede Update.
	DeadLetterTopic string
	Configs         map[string]string // for Update
	// OnlyOrders means that Configs lack the deduplication of Spec.FIFO, which would drop jobs that are waiting.
	OnlyOrders bool
}

// Pending returns the Change of a queue, once the broker has confirmed that it would accept the configs.
func (c *Client) Pending(ctx context.Context, s Spec) (change Change, _ error) {
	if err := s.Check(); err != nil {
		return change, err
	}
	current, err := c.settings(ctx, s.Name)
	if err == nil {
		var topics []string
		topics, err = c.topics(ctx, s.Name)
		change.Exists = len(topics) > 0
	}
	if err = ignore(err, ErrNotFound); err != nil {
		return change, err
	}
	change.Configs = s.groupConfigs()
	if change.Exists {
		change.Configs = s.changesTo(current)
	} else if err := c.checkName(ctx, s); err != nil {
		return change, err
	}
	if change.Exists && change.Configs[queuewire.DedupHeader] != "" && s.Configs[queuewire.DedupHeader] == "" {
		change.OnlyOrders = waitingJobs(c.Describe(ctx, s.Name)) != ""
	}
	if change.OnlyOrders {
		delete(change.Configs, queuewire.DedupHeader)
	}
	switch q := s.ownParts(); {
	case q.DeadLetterTopic == "":
	case change.Configs[deadLetterTopicKey] != "":
		change.DeadLetterTopic, err = c.newDeadLetterTopic(ctx, &s)
	case current[deadLetterTopicKey] == q.DeadLetterTopic:
		change.DeadLetterTopic, err = c.lostDeadLetterTopic(ctx, q.DeadLetterTopic)
	}
	if err != nil || len(change.Configs) == 0 {
		return change, err
	}
	request := setting(s.Name, change.Configs).Request()
	request.ValidateOnly = true
	return change, c.alterGroup(ctx, request)
}

// checkName fails if Create would, because a group has the queue's name.
func (c *Client) checkName(ctx context.Context, s Spec) error {
	if _, listed := c.known.groups[s.Name]; c.known.groups != nil && !listed {
		return nil
	}
	// The list comes first. A queue that another run creates meanwhile then has its configs in the snapshot.
	groups, _, err := c.listGroups(ctx, queuewire.Using{Group: s.Name})
	if err != nil || !slices.ContainsFunc(groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group == s.Name }) {
		return err
	}
	trial := &creation{Client: c, spec: s, parts: s.ownParts()}
	found, err := c.snapshot(ctx, trial.parts)
	if err == nil {
		_, err = trial.checkGroup(ctx, found)
	}
	if errors.Is(err, ErrOtherGroup) {
		return err
	}
	return ignore(err, ErrExists)
}

// changesTo returns the configs in which an existing queue differs from the Spec.
func (s *Spec) changesTo(current map[string]string) map[string]string {
	wanted := s.statedConfigs()
	for _, l := range queuewire.Limits {
		_, hasKafkas := wanted[l.Kafka]
		_, hasOwn := wanted[l.Own]
		switch {
		case !hasKafkas && !hasOwn:
		case client.SameValue(l.In(current), l.In(wanted)):
			delete(wanted, l.Kafka)
			delete(wanted, l.Own)
		default: // the config that the Spec lacks is removed, or it could replace the other
			maps.Copy(wanted, map[string]string{l.Kafka: wanted[l.Kafka], l.Own: wanted[l.Own]})
		}
	}
	// A queue from SQS has neither dead letters nor a limit. With only the limit, it would drop jobs.
	unlimited := strconv.Itoa(Unlimited)
	limited := queuewire.Deliveries.In(current) == unlimited && queuewire.Deliveries.In(changed(current, wanted)) != unlimited
	if _, named := wanted[deadLetterTopicKey]; !named && current[deadLetterTopicKey] == "" && (limited || s.Stated&FieldNoDeadLetters != 0) {
		defaults := deadLetterConfigs(defaultDeadLetterTopic(s.Name))
		maps.Copy(defaults, wanted)
		wanted = defaults
	}
	maps.DeleteFunc(wanted, func(key, value string) bool { return client.SameValue(current[key], value) })
	return wanted
}

// changed returns a group's configs after a change, in which "" removes one.
func changed(current, change map[string]string) map[string]string {
	after := maps.Clone(current)
	maps.Copy(after, change)
	maps.Copy(after, queuewire.Implied(current, change))
	return after
}

// newDeadLetterTopic checks a dead-letter topic that a queue is to get, and returns it if it is missing.
func (c *Client) newDeadLetterTopic(ctx context.Context, s *Spec) (string, error) {
	q := s.ownParts()
	found, err := c.snapshot(ctx, q)
	if err := cmp.Or(err, found.hidden); err != nil {
		return "", err
	}
	if err := c.checkDeadLetters(ctx, s, found.deadLetters); err != nil || found.deadLetters.exists {
		return "", err
	}
	return q.DeadLetterTopic, nil
}

// lostDeadLetterTopic returns the dead-letter topic that a queue has, if it has been deleted.
func (c *Client) lostDeadLetterTopic(ctx context.Context, topic string) (string, error) {
	if first, listed := c.known.starts[topic].Value[0]; listed && first.Err == nil {
		return "", nil
	}
	if _, err := c.layout(ctx, topic); !isMissing(err) {
		return "", refusal("describe topic "+topic, ignore(err, kerr.TopicAuthorizationFailed), nil)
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

// Update sets group configs of a queue, removes those whose value is "", and keeps the others.
func (c *Client) Update(ctx context.Context, name string, configs map[string]string) error {
	return c.alterGroup(ctx, setting(name, configs).Request())
}

// PendingDeleteOnAck returns the configs with which the queue's topic follows s.DeleteOnAck. current are those
// that are set on the topic. It fails only to turn that on where the topic is not the queue's own, since others may
// need its records.
func PendingDeleteOnAck(s Spec, current map[string]string) (map[string]string, error) {
	stated := s.DeleteOnAck || s.Stated&FieldDeleteOnAck != 0
	if !stated || s.DeleteOnAck == client.SameValue("true", current[queuewire.DeleteOnAck]) {
		return nil, nil
	}
	own, configs := s.Topic == "" && current[queuewire.Owner] == s.Name, map[string]string{}
	switch {
	case s.DeleteOnAck && !own:
		return nil, fmt.Errorf("delete-on-ack cannot change topic %s, which is not the queue's own; set %s=true on that topic instead",
			s.parts().Topic, queuewire.DeleteOnAck)
	case s.DeleteOnAck:
		configs = deleteOnAckConfigs()
	}
	maps.DeleteFunc(configs, func(key, _ string) bool { return current[key] != "" })
	configs[queuewire.DeleteOnAck] = strconv.FormatBool(s.DeleteOnAck)
	return configs, nil
}
