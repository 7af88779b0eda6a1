package diff

import "github.com/twmb/franz-go/pkg/kmsg"

// consumer is a member of a consumer group (KIP-848). Each side keeps its epoch and partitions.
// It requests the range assignor, whose result both brokers must agree on.
type consumer struct {
	group, id       string
	instance, regex *string
	topics          []string
	version         int16
}

func (c consumer) key(what string) string { return c.group + " " + c.id + " " + what }

// request returns a heartbeat with every field.
func (c consumer) request(s *side) *kmsg.ConsumerGroupHeartbeatRequest {
	owned := get[[]kmsg.ConsumerGroupHeartbeatRequestTopic](s, c.key("owned"))
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Group: c.group, MemberID: c.id, MemberEpoch: get[int32](s, c.key("epoch")), InstanceID: c.instance,
		RebalanceTimeoutMillis: 60_000, SubscribedTopicNames: c.topics, SubscribedTopicRegex: c.regex, ServerAssignor: new("range"),
		Topics: append([]kmsg.ConsumerGroupHeartbeatRequestTopic{}, owned...),
	}
}

func (c consumer) accept(s *side, resp *kmsg.ConsumerGroupHeartbeatResponse) {
	if resp.ErrorCode != 0 {
		return
	}
	s.keep(c.key("epoch"), resp.MemberEpoch)
	if resp.Assignment != nil {
		var owned []kmsg.ConsumerGroupHeartbeatRequestTopic
		for _, t := range resp.Assignment.Topics {
			owned = append(owned, kmsg.ConsumerGroupHeartbeatRequestTopic(t))
		}
		s.keep(c.key("owned"), owned)
	}
}

type heartbeatEdit func(*kmsg.ConsumerGroupHeartbeatRequest)

// beat sends a heartbeat and then describes the group.
func (c consumer) beat(r *Run, step string, edits ...heartbeatEdit) {
	step = c.id + " " + step
	ask(r, step, c.version, func(s *side) kmsg.Request {
		req := c.request(s)
		for _, edit := range edits {
			edit(req)
		}
		return req
	}, c.accept)
	describeConsumers(r, step+", then described", c.group)
}

// awaitEpoch sends heartbeats until the member reaches an epoch, for changes that are asynchronous.
func (c consumer) awaitEpoch(r *Run, step string, epoch int32) {
	r.until(step, func(s *side) bool {
		resp, ok := s.once("poll", c.request(s), c.version).(*kmsg.ConsumerGroupHeartbeatResponse)
		if ok {
			c.accept(s, resp)
		}
		return ok && resp.MemberEpoch >= epoch
	})
	c.beat(r, step)
}

func atEpoch(epoch int32) heartbeatEdit {
	return func(req *kmsg.ConsumerGroupHeartbeatRequest) {
		if req.MemberEpoch = epoch; epoch == 0 {
			req.Topics = req.Topics[:0]
		}
	}
}

// bare omits every optional field, as a client does while nothing changes.
func bare(req *kmsg.ConsumerGroupHeartbeatRequest) {
	*req = kmsg.ConsumerGroupHeartbeatRequest{Group: req.Group, MemberID: req.MemberID, MemberEpoch: req.MemberEpoch, RebalanceTimeoutMillis: -1}
}

func describeConsumers(r *Run, step, group string) {
	askSettled[*kmsg.ConsumerGroupDescribeResponse](r, step, 1, same(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{group}}))
}

// assignImmediately turns off a group's assignment interval, so that responses do not depend on
// timing. It also sets a heartbeat interval, which every response then shows.
func assignImmediately(r *Run, group string) { assignImmediatelyAs(r, "consumer", group) }

type groupConfig = kmsg.IncrementalAlterConfigsRequestResourceConfig

// assignImmediatelyAs is assignImmediately for any group type, with further configs.
func assignImmediatelyAs(r *Run, groupType, group string, more ...groupConfig) {
	key := groupType + ".assignment.interval.ms"
	ask[*kmsg.IncrementalAlterConfigsResponse](r, "configure the group", 1, same(&kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
			Configs: append([]groupConfig{{Name: key, Value: new("0")}, {Name: groupType + ".heartbeat.interval.ms", Value: new("6000")}}, more...),
		}},
	}))
	awaitGroupConfig(r, group, key)
	awaitCoordinators(r, group)
}

// topicForGroups creates a topic and waits until the group coordinators can assign it.
func topicForGroups(r *Run, name string, partitions int32) {
	r.topic(name, partitions)
	awaitCoordinators(r, name)
}

// awaitCoordinators waits until the group coordinators have the visible changes to a topic or group.
// Kafka serves a change before its coordinators apply it, but it publishes metadata in order: once a
// later change is visible, the coordinators have the earlier ones. Call it once for each name.
func awaitCoordinators(r *Run, name string) {
	const key = "consumer.assignment.interval.ms"
	later := name + "-later"
	ask[*kmsg.IncrementalAlterConfigsResponse](r, "configure another group", 1, same(&kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: later,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: new("0")}},
		}},
	}))
	awaitGroupConfig(r, later, key)
}

func awaitGroupConfig(r *Run, group, key string) {
	r.until("the group's config is set", func(s *side) bool {
		resp, ok := s.once("poll", describeConfigs(kmsg.ConfigResourceTypeGroupConfig, group, key), 4).(*kmsg.DescribeConfigsResponse)
		return ok && len(resp.Resources[0].Configs) == 1 && *resp.Resources[0].Configs[0].Value == "0"
	})
}
