package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
)

// StreamsGroupDescribe, versions 0 to 1: the topology, epochs, members and tasks of streams groups.
//
//	1: the assignor's name and, on request, the topology description (KIP-1331).
//
// Differences from Apache Kafka: results are in request order; Kafka groups them by partition.

func (h *Handlers) streamsGroupDescribe(c *pipeline.Context, request *kmsg.StreamsGroupDescribeRequest) pipeline.Reply {
	type result = kmsg.StreamsGroupDescribeResponseGroup
	return groupDescriber[result]{
		enabled: h.streamsGroupsEnabled(), includeOperations: request.IncludeAuthorizedOperations,
		describe: func(m *group.Machine, id string) result {
			return m.DescribeStreamsGroup(id, request.IncludeTopologyDescription)
		},
		fields: func(g *result) groupFields {
			return groupFields{&g.Group, &g.ErrorCode, &g.ErrorMessage, &g.AuthorizedOperations}
		},
		size: func(g *result) int {
			alone := kmsg.StreamsGroupDescribeResponse{Version: request.Version, Groups: []result{*g}}
			return pipeline.ElementBytes*(1+len(g.Members)) + len(alone.AppendTo(nil))
		},
		respond: func(groups []result) kmsg.Response { return &kmsg.StreamsGroupDescribeResponse{Groups: groups} },
		topics:  streamsGroupTopics,
		hidden:  "The described group uses topics that the client is not authorized to describe.",
	}.serve(h, c, request.Groups)
}

func streamsGroupTopics(g *kmsg.StreamsGroupDescribeResponseGroup) (topics []string) {
	if g.Topology == nil {
		return nil
	}
	for _, s := range g.Topology.Subtopologies {
		topics = append(append(topics, s.SourceTopics...), s.RepartitionSinkTopics...)
		for _, t := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			topics = append(topics, t.Topic)
		}
	}
	return topics
}
