package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/group"
	"sluice/internal/acl"
	"sluice/internal/queue/queuewire"
	"sluice/replication/metadata"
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
// Differences from Apache Kafka: the tagged field queuewire.Using narrows the list.

func (h *Handlers) listGroups(c *Context, request *kmsg.ListGroupsRequest) Reply {
	filter := group.NewFilter(request.StatesFilter, request.TypesFilter)
	list := func(m *group.Machine, _ int64) []kmsg.ListGroupsResponseGroup { return m.ListGroups(filter) }
	using := queuewire.Get[queuewire.Using](&request.UnknownTags)
	hidden := func(topic string) bool { return !c.may(acl.Describe, acl.Topic, topic) }
	if using != nil && len(using.Topics) <= queuewire.MaxUsing && !slices.ContainsFunc(using.Topics, hidden) {
		list = func(m *group.Machine, _ int64) []kmsg.ListGroupsResponseGroup {
			return h.groupsUsing(m, filter, using)
		}
	}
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

// groupsUsing lists the named group, and those that read one of the topics or write dead letters to it.
func (h *Handlers) groupsUsing(m *group.Machine, filter group.Filter, using *queuewire.Using) []kmsg.ListGroupsResponseGroup {
	image := h.Controller.Image()
	return m.ListSomeGroups(filter, func(id string) bool {
		if id == using.Group || len(using.Topics) == 0 {
			return id == using.Group
		}
		configs := image.Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: id})
		return m.Reads(id, using.Topics) || slices.Contains(using.Topics, configs[queuewire.DeadLetterTopic])
	})
}
