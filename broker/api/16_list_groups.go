package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/group"
	"sluice/internal/acl"
)

// ListGroups, versions 0 to 5.
//
//	1   throttle time
//	3   flexible
//	4   states, and a filter by them (KIP-518)
//	5   types, and a filter by them (KIP-848)
//
// It lists the groups of which this node is the coordinator: clients ask all brokers.
//
// Differences from Apache Kafka: none.

func (h *Handlers) listGroups(c *Context, request *kmsg.ListGroupsRequest) Reply {
	filter := group.NewFilter(request.StatesFilter, request.TypesFilter)
	list := func(m *group.Machine, _ int64) []kmsg.ListGroupsResponseGroup { return m.ListGroups(filter) }
	reply, complete := c.Pending()
	listAll(h.Groups, list, func(listed []kmsg.ListGroupsResponseGroup, err error) {
		response := request.ResponseKind().(*kmsg.ListGroupsResponse)
		response.ErrorCode = c.code(err)
		response.Groups = listed
		if err == nil && !c.mayCluster(acl.Describe) {
			response.Groups = slices.DeleteFunc(listed, func(g kmsg.ListGroupsResponseGroup) bool { return !c.may(acl.Describe, acl.Group, g.Group) })
		}
		complete(response)
	})
	return reply
}
