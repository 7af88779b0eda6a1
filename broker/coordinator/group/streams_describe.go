package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/internal/streams"
)

// DescribeStreamsGroup describes a streams group, with its members sorted by ID.
func (m *Machine) DescribeStreamsGroup(id string, withDescription bool) kmsg.StreamsGroupDescribeResponseGroup {
	d := kmsg.NewStreamsGroupDescribeResponseGroup()
	d.Group = id
	g, err := m.findStreamsGroup(id)
	if err != nil {
		d.ErrorCode, d.ErrorMessage = codeOf(err), new(err.Error())
		return d
	}
	d.State, d.Epoch, d.AssignmentEpoch = g.state().String(), g.current.Epoch, g.target.Epoch
	d.AssignorName, d.Topology = new(streams.Assignor), g.topology.describe()
	for _, memberID := range sortedKeys(g.members) {
		d.Members = append(d.Members, g.describeMember(g.members[memberID]))
	}
	if withDescription {
		d.TopologyDescription, d.TopologyDescriptionStatus = g.description.describe()
	}
	return d
}

// describe includes the decided partition counts if the topology could run at the last heartbeat.
func (t *topology) describe() *kmsg.StreamsGroupDescribeResponseGroupTopology {
	sized := func(topics []kmsg.TopicInfo) []kmsg.TopicInfo {
		topics = slices.SortedFunc(slices.Values(topics), func(a, b kmsg.TopicInfo) int { return cmp.Compare(a.Topic, b.Topic) })
		for i, topic := range topics {
			topics[i].NumPartitions = cmp.Or(topic.NumPartitions, t.layout.Partitions[topic.Topic])
		}
		return topics
	}
	listed := func(names []string) []string { return slices.Sorted(slices.Values(names)) }
	described := []kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{}
	for _, id := range sortedKeys(t.byID) {
		s := t.byID[id]
		described = append(described, kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
			SubtopologyID: id, SourceTopics: listed(s.SourceTopics), RepartitionSinkTopics: listed(s.RepartitionSinkTopics),
			StateChangelogTopics: sized(s.StateChangelogTopics), RepartitionSourceTopics: sized(s.RepartitionSourceTopics),
		})
	}
	return &kmsg.StreamsGroupDescribeResponseGroupTopology{Epoch: t.epoch, Subtopologies: described}
}

func (g *streamsGroup) describeMember(m *streamsMember) kmsg.StreamsGroupDescribeResponseGroupMember {
	d := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID: m.id, MemberEpoch: m.Epoch, InstanceID: m.InstanceID, RackID: m.RackID,
		ClientID: m.ClientID, ClientHost: m.ClientHost, TopologyEpoch: m.TopologyEpoch, ProcessID: m.ProcessID,
		TaskOffsets: describeTaskOffsets(m.offsets), TaskEndOffsets: describeTaskOffsets(m.endOffsets),
		Assignment: describeTasks(m.Assigned), TargetAssignment: describeTasks(g.targets[m.id]),
	}
	if m.Endpoint != nil {
		d.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: m.Endpoint.Host, Port: m.Endpoint.Port}
	}
	for _, tag := range m.ClientTags {
		d.ClientTags = append(d.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: tag.Key, Value: tag.Value})
	}
	return d
}

func describeTasks(s streams.Set) kmsg.StreamsAssignment {
	return kmsg.StreamsAssignment{ActiveTasks: s.IDs(streams.Active), StandbyTasks: s.IDs(streams.Standby), WarmupTasks: s.IDs(streams.Warmup)}
}

func describeTaskOffsets(offsets map[streams.Task]int64) (list []kmsg.TaskOffset) {
	for _, t := range slices.SortedFunc(maps.Keys(offsets), streams.Task.Compare) {
		list = append(list, kmsg.TaskOffset{SubtopologyID: t.Subtopology, Partition: t.Partition, Offset: offsets[t]})
	}
	return list
}

type (
	endpointPartitions = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint
	activePartitions   = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition
	standbyPartitions  = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition
)

// endpoints lists the input partitions behind each member's endpoint, for interactive queries.
func (g *streamsGroup) endpoints(topics *Topics) []endpointPartitions {
	list := []endpointPartitions{}
	for _, id := range sortedKeys(g.members) {
		m := g.members[id]
		if m.Endpoint == nil {
			continue
		}
		e := endpointPartitions{UserEndpoint: kmsg.Endpoint{Host: m.Endpoint.Host, Port: m.Endpoint.Port}}
		e.ActivePartitions = g.topology.inputsOf(m.Assigned.IDs(streams.Active), topics)
		for _, p := range g.topology.inputsOf(m.Assigned.IDs(streams.Standby), topics) {
			e.StandbyPartitions = append(e.StandbyPartitions, standbyPartitions(p))
		}
		list = append(list, e)
	}
	return list
}

// inputsOf returns the partitions that sorted tasks consume. An input may be too small for some.
func (t *topology) inputsOf(tasks []kmsg.TaskIDs, topics *Topics) (list []activePartitions) {
	for _, ids := range tasks {
		s := t.byID[ids.SubtopologyID]
		if s == nil {
			continue
		}
		for _, topic := range sortedSet(streams.Inputs(s)) {
			if n, _ := slices.BinarySearch(ids.Partitions, topics.partitionCount(topic)); n > 0 {
				list = append(list, activePartitions{Topic: topic, Partitions: ids.Partitions[:n]})
			}
		}
	}
	return list
}
