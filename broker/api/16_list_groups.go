package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/queuewire"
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
// Differences from Apache Kafka: the tagged field queuewire.Using narrows the list, and the response then
// has queuewire.HiddenUse if ACLs hide such a group, or it has members that may not have committed. The
// type queuewire.GroupType widens the list.

func (h *Handlers) listGroups(c *pipeline.Context, request *kmsg.ListGroupsRequest) pipeline.Reply {
	filter := group.NewFilter(request.StatesFilter, request.TypesFilter)
	using := queuewire.Get[queuewire.Using](&request.UnknownTags)
	hidden := func(topic string) bool { return !c.May(acl.Describe, acl.Topic, topic) }
	if using != nil && len(using.Topics) <= queuewire.MaxUsing && !slices.ContainsFunc(using.Topics, hidden) {
		return h.listGroupsUsing(c, request, filter, using)
	}
	list := func(m *group.Machine, _ int64) []kmsg.ListGroupsResponseGroup { return m.ListGroups(filter) }
	reply, complete := c.Pending()
	listAll(h.Groups, list, func(listed []kmsg.ListGroupsResponseGroup, err error) {
		if err == nil && slices.Contains(request.TypesFilter, queuewire.GroupType) {
			listed = append(listed, h.unlistedQueues(listed)...)
		}
		complete(listGroupsResponse(c, request, listed, err))
	})
	return reply
}

// listGroupsResponse leaves out the groups that the client may not list.
func listGroupsResponse(c *pipeline.Context, request *kmsg.ListGroupsRequest, listed []kmsg.ListGroupsResponseGroup, err error) *kmsg.ListGroupsResponse {
	response := request.ResponseKind().(*kmsg.ListGroupsResponse)
	response.ErrorCode = c.Code(err)
	response.Groups = listed
	if err == nil && !c.MayCluster(acl.Describe) {
		response.Groups = slices.DeleteFunc(listed, func(g kmsg.ListGroupsResponseGroup) bool { return !c.May(acl.Describe, acl.Group, g.Group) })
	}
	return response
}

// A topicUser is a group with its use of the topics of a queuewire.Using.
type topicUser struct {
	listing     kmsg.ListGroupsResponseGroup
	reads       []string
	deadLetters string // "" unless its dead-letter topic is one of them
}

func (h *Handlers) listGroupsUsing(c *pipeline.Context, request *kmsg.ListGroupsRequest, filter group.Filter, using *queuewire.Using) pipeline.Reply {
	list := func(m *group.Machine, _ int64) []topicUser { return h.groupsUsing(m, filter, using) }
	reply, complete := c.Pending()
	listAll(h.Groups, list, func(users []topicUser, err error) {
		var listed []kmsg.ListGroupsResponseGroup
		for _, u := range users {
			listed = append(listed, u.listing)
		}
		response := listGroupsResponse(c, request, listed, err)
		// Without this, the client would take a topic for unused, and delete the records of a hidden group.
		if use := hiddenUse(c, users); len(use.Read) > 0 || len(use.DeadLetters) > 0 {
			queuewire.Put(&response.UnknownTags, use)
		}
		complete(response)
	})
	return reply
}

// groupsUsing lists the named group, and those that read one of the topics or write dead letters to it.
func (h *Handlers) groupsUsing(m *group.Machine, filter group.Filter, using *queuewire.Using) (users []topicUser) {
	image := h.Controller.Image()
	deadLetters := func(id string) string {
		topic := image.Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: id})[queuewire.DeadLetterTopic]
		if !slices.Contains(using.Topics, topic) {
			return ""
		}
		return topic
	}
	wanted := func(id string) bool {
		if id == using.Group || len(using.Topics) == 0 {
			return id == using.Group
		}
		return m.Reads(id, using.Topics) || deadLetters(id) != ""
	}
	for _, g := range m.ListSomeGroups(filter, wanted) {
		unread := func(topic string) bool { return !m.Reads(g.Group, []string{topic}) }
		users = append(users, topicUser{listing: g, reads: slices.DeleteFunc(slices.Clone(using.Topics), unread), deadLetters: deadLetters(g.Group)})
	}
	return users
}

// hiddenUse returns the uses that the client cannot find by describing the groups' offsets and configs.
func hiddenUse(c *pipeline.Context, users []topicUser) (use queuewire.HiddenUse) {
	for _, u := range users {
		described := c.May(acl.Describe, acl.Group, u.listing.Group)
		mayLackOffsets := u.listing.ProtocolType != "share" && u.listing.GroupState != "Empty"
		if !described || mayLackOffsets {
			use.Read = append(use.Read, u.reads...)
		}
		if u.deadLetters != "" && (!described || !c.May(acl.DescribeConfigs, acl.Group, u.listing.Group)) {
			use.DeadLetters = append(use.DeadLetters, u.deadLetters)
		}
	}
	slices.Sort(use.Read) // repetitions would reveal the number of groups
	slices.Sort(use.DeadLetters)
	return queuewire.HiddenUse{Read: slices.Compact(use.Read), DeadLetters: slices.Compact(use.DeadLetters)}
}
