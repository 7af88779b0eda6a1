package api

// What `sluice wait` needs to know, and Kafka's responses do not say.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/protocol/ext/waitwire"
)

// describeConsumerGroup tells a wait that a group is assigning while its regexes may match a new topic.
// In Kafka's terms the group is stable until its next heartbeat, and the wait would overlook that topic.
func describeConsumerGroup(c *pipeline.Context, m *group.Machine, id string) kmsg.ConsumerGroupDescribeResponseGroup {
	d := m.DescribeConsumerGroup(id)
	if c.ClientID == waitwire.ClientID && m.HasStaleRegexes(id) {
		d.State = "Assigning"
	}
	return d
}

// describeClassicGroup tells a wait more than Kafka tells any client. A consumer that a test polls by
// hand can hold up a rebalance for minutes, and a killed one stays a member for its session.
func describeClassicGroup(c *pipeline.Context, m *group.Machine, id string) kmsg.DescribeGroupsResponseGroup {
	if c.ClientID != waitwire.ClientID {
		return m.DescribeGroup(id, c.Version)
	}
	d, abandoned := m.DescribeGroupForWait(id, c.Version)
	if abandoned {
		d.State = waitwire.AbandonedState
	}
	return d
}
