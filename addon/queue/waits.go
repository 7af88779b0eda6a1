package queue

// A job that waits for longer than its topic keeps it goes without a dead letter. So every front end asks
// here before it gives a queue a delay, a back-off or a TTL, at its creation and at each change.

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/retention"
	"sluice/internal/timespan"
	"sluice/protocol/ext/keep"
	"sluice/protocol/ext/queuewire"
)

// ErrCutShort is the INVALID_CONFIG of a wait that a topic's retention would cut short.
var ErrCutShort = fmt.Errorf("%w", kerr.InvalidConfig)

// Planned returns the changes of a topic's and the brokers' configs that the caller makes together with those of
// a queue. It may be nil.
type Planned func(topic string) []retention.Change

// CheckWaits fails with ErrCutShort if a change of a group's configs, in which "" removes one, makes jobs
// wait for longer than one of its topics keeps them.
func (c *Client) CheckWaits(ctx context.Context, name string, change map[string]string, planned Planned) error {
	if len(raisedWaits(nil, change)) == 0 {
		return nil
	}
	current, err := c.settings(ctx, name)
	err = ignore(err, ErrNotFound) // the change would make a share group a queue
	raised, topics := raisedWaits(current, change), []string(nil)
	if err == nil && len(raised) > 0 {
		topics, err = c.Topics(ctx, name)
	}
	if err != nil {
		return ignore(err, kerr.GroupAuthorizationFailed) // the right to alter does not include that to describe
	}
	return c.checkWaits(ctx, name, raised, planned, topics...)
}

// checkNewWaits is CheckWaits for a queue that Create is about to define.
func (c *Client) checkNewWaits(ctx context.Context, s *Spec, hasTopic bool) error {
	if s.AcceptsCutShort {
		return nil
	}
	topic, planned := s.parts().Topic, s.Planned
	if planned == nil && !hasTopic {
		planned = func(string) []retention.Change {
			return []retention.Change{retention.OfTopic(topic, s.TopicConfigs, nil)}
		}
	}
	return c.checkWaits(ctx, s.Name, raisedWaits(nil, s.groupConfigs()), planned, topic)
}

// raisedWaits returns the waits that a change lengthens. Any other change must stay possible for a queue
// whose topic has got a shorter retention since. Every queue has DefaultBackoff, which is not worth a request.
func raisedWaits(current, change map[string]string) map[string]string {
	raised := map[string]string{}
	for _, w := range keep.Waits {
		before, _ := strconv.ParseInt(current[w.Config], 10, 64) // 0 if unset; the broker validates both
		after, _ := strconv.ParseInt(strings.TrimSpace(change[w.Config]), 10, 64)
		if w.Config == queuewire.BackoffMaxMs && before == 0 {
			before = queuewire.DefaultBackoffMaxMs // lowering it is no reason for a refusal
		}
		if after > max(before, DefaultBackoff.Milliseconds()) {
			raised[w.Config] = change[w.Config]
		}
	}
	return raised
}

func (c *Client) checkWaits(ctx context.Context, name string, waits map[string]string, planned Planned, topics ...string) error {
	if len(waits) == 0 {
		return nil
	}
	for _, topic := range topics {
		var edits []retention.Change
		if planned != nil {
			edits = planned(topic)
		}
		rule, err := retention.JobsRule(ctx, c.kafka, topic, topic == name || c.isQueue(ctx, topic), edits...)
		if wait := rule.CutsShort(waits); err == nil && wait != "" {
			return refusal("set the "+wait+" of queue "+name, ErrCutShort, new(fmt.Sprintf(
				"topic %s would delete the jobs first, after %s; give that topic a longer %s, or %s=true",
				topic, timespan.Format(time.Duration(rule.JobsMs())*time.Millisecond), retentionKey, queuewire.KeepUnfinished)))
		}
		// A queue needs no right to the configs of its topic or the brokers.
		if err := ignore(ignore(err, kerr.TopicAuthorizationFailed), kerr.ClusterAuthorizationFailed); err != nil {
			return err
		}
	}
	return nil
}

// isQueue reports whether a group is known to be a queue.
func (c *Client) isQueue(ctx context.Context, name string) bool {
	_, err := c.settings(ctx, name)
	return err == nil
}
