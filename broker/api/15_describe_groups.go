package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
)

// DescribeGroups, versions 0 to 6.
//
//	1   throttle time
//	3   authorized operations (KIP-430)
//	4   group_instance_id (KIP-345)
//	5   flexible
//	6   GROUP_ID_NOT_FOUND with a message; before, a group that does not exist is Dead
//	    (KIP-1043)
//
// Differences from Apache Kafka: results are in the order of the request; Kafka sorts them by partition.

func (h *Handlers) describeGroups(c *pipeline.Context, request *kmsg.DescribeGroupsRequest) pipeline.Reply {
	type result = kmsg.DescribeGroupsResponseGroup
	return groupDescriber[result]{
		enabled: true, allowEmptyID: true, includeOperations: request.IncludeAuthorizedOperations,
		describe: func(m *group.Machine, id string) result { return describeClassicGroup(c, m, id) },
		fields: func(g *result) groupFields {
			return groupFields{&g.Group, &g.ErrorCode, &g.ErrorMessage, &g.AuthorizedOperations}
		},
		size:    describedGroupBytes,
		respond: func(groups []result) kmsg.Response { return &kmsg.DescribeGroupsResponse{Groups: groups} },
	}.serve(h, c, request.Groups)
}
