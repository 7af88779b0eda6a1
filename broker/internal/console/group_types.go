package console

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

// groupTypes lists the requests that describe each type of group.
var groupTypes = map[string][]func(groupBatch, coordinator) error{
	"classic":  {groupBatch.describeClassic, groupBatch.fetchOffsets},
	"consumer": {groupBatch.describeConsumer, groupBatch.fetchOffsets},
	"streams":  {groupBatch.describeStreams, groupBatch.fetchOffsets},
	"share":    {groupBatch.describeShare, groupBatch.fetchShareOffsets},
}

// groupBatch is the groups of one type on one coordinator, by name.
type groupBatch map[string]*group

type coordinator struct {
	context.Context
	broker kmsg.Requestor
	image  *metadata.Image
}

func (b groupBatch) names() []string { return slices.Collect(maps.Keys(b)) }

// result returns the group that a part of a response is about, and records the part's error.
func (b groupBatch) result(name string, code int16) *group {
	g := b[name]
	if g == nil {
		return new(group)
	}
	if g.err == nil {
		g.err = kerr.ErrorForCode(code)
	}
	return g
}

func (g *group) addMember(id, clientID, host string) *member {
	g.Members = append(g.Members, member{ID: id, ClientID: clientID, Host: host})
	return &g.Members[len(g.Members)-1]
}

func (m *member) assign(topic string, partitions []int32) {
	for _, p := range partitions {
		m.Assignment = append(m.Assignment, topicPartition{topic, p})
	}
}

func (b groupBatch) describeClassic(c coordinator) error {
	response, err := (&kmsg.DescribeGroupsRequest{Groups: b.names()}).RequestWith(c, c.broker)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g := b.result(d.Group, d.ErrorCode)
		g.Assignor = d.Protocol
		for _, dm := range d.Members {
			m := g.addMember(dm.MemberID, dm.ClientID, dm.ClientHost)
			var assignment kmsg.ConsumerMemberAssignment
			if d.ProtocolType == "consumer" && assignment.ReadFrom(dm.MemberAssignment) == nil {
				for _, t := range assignment.Topics {
					m.assign(t.Topic, t.Partitions)
				}
			}
		}
	}
	return nil
}

func (b groupBatch) describeConsumer(c coordinator) error {
	response, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: b.names()}).RequestWith(c, c.broker)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g := b.result(d.Group, d.ErrorCode)
		g.Assignor = d.AssignorName
		for _, dm := range d.Members {
			m := g.addMember(dm.MemberID, dm.ClientID, dm.ClientHost)
			for _, t := range dm.Assignment.TopicPartitions {
				m.assign(t.Topic, t.Partitions)
			}
		}
	}
	return nil
}

func (b groupBatch) describeShare(c coordinator) error {
	response, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: b.names()}).RequestWith(c, c.broker)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g := b.result(d.GroupID, d.ErrorCode)
		g.Assignor = d.Assignor
		for _, dm := range d.Members {
			m := g.addMember(dm.MemberID, dm.ClientID, dm.ClientHost)
			for _, t := range dm.Assignment.TopicPartitions {
				m.assign(t.Topic, t.Partitions)
			}
		}
	}
	return nil
}

// describeStreams assigns each member the input partitions of its active tasks.
func (b groupBatch) describeStreams(c coordinator) error {
	response, err := (&kmsg.StreamsGroupDescribeRequest{Groups: b.names()}).RequestWith(c, c.broker)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g, inputs := b.result(d.Group, d.ErrorCode), c.inputsOf(d.Topology)
		g.Assignor = textOf(d.AssignorName)
		for _, dm := range d.Members {
			m := g.addMember(dm.MemberID, dm.ClientID, dm.ClientHost)
			for _, tasks := range dm.Assignment.ActiveTasks {
				for _, t := range inputs[tasks.SubtopologyID] {
					absent := func(p int32) bool { return int(p) >= len(t.Partitions) } // inputs may differ in size
					m.assign(t.Name, slices.DeleteFunc(slices.Clone(tasks.Partitions), absent))
				}
			}
		}
	}
	return nil
}

// inputsOf returns the source topics of each subtopology.
func (c coordinator) inputsOf(topology *kmsg.StreamsGroupDescribeResponseGroupTopology) map[string][]*metadata.Topic {
	if topology == nil {
		return nil
	}
	inputs := map[string][]*metadata.Topic{}
	for _, s := range topology.Subtopologies {
		names := slices.Clone(s.SourceTopics)
		for _, t := range s.RepartitionSourceTopics {
			names = append(names, t.Topic)
		}
		for _, name := range names {
			if t, ok := c.image.Topic(name); ok {
				inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], t)
			}
		}
	}
	return inputs
}

func (b groupBatch) fetchOffsets(c coordinator) error {
	var request kmsg.OffsetFetchRequest
	for name := range b {
		request.Groups = append(request.Groups, kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1})
	}
	response, err := request.RequestWith(c, c.broker)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g := b.result(d.Group, d.ErrorCode)
		for _, t := range d.Topics {
			if known, ok := c.image.TopicByID(t.TopicID); ok { // version 10 omits the name
				t.Topic = known.Name
			}
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && t.Topic != "" {
					g.addOffset(topicPartition{t.Topic, p.Partition}, p.Offset, -1)
				}
			}
		}
	}
	return nil
}

func (b groupBatch) fetchShareOffsets(c coordinator) error {
	var request kmsg.DescribeShareGroupOffsetsRequest
	for name := range b {
		request.Groups = append(request.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
	}
	response, err := request.RequestWith(c, c.broker)
	if err != nil {
		return err
	}
	for _, d := range response.Groups {
		g := b.result(d.GroupID, d.ErrorCode)
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 {
					g.addOffset(topicPartition{t.Topic, p.Partition}, p.StartOffset, p.Lag)
				}
			}
		}
	}
	return nil
}
