package api

// What the handlers do so that the metadata alone says whether a queue exists. Package queue has the
// rules.

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/share/shareadmin"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// topicsOp returns the operation of a CreateTopics or DeleteTopics request, joined with the change of
// its queuewire.WithConfigs, if it has one. strictSince is that of MutationQuota.
func (h *Handlers) topicsOp(c *pipeline.Context, tags *kmsg.Tags, strictSince int16, within func(metadata.MutationQuota) metadata.Op) metadata.Op {
	with := queuewire.Get[queuewire.WithConfigs](tags)
	if with == nil {
		return within(c.MutationQuota(strictSince))
	}
	alter, rejected := h.admitGroupConfigs(c, with.GroupChange)
	if rejected != nil {
		return func(*metadata.Machine, int64) (metadata.Result, error) { return metadata.Result{}, rejected }
	}
	// The quota delays the client instead of refusing a topic. If the first topic used it up, the
	// second would otherwise fail every attempt.
	return allOrNothing(metadata.IncrementalAlterConfigs(alter), within(c.MutationQuota(math.MaxInt16)), with.Topics)
}

// admitGroupConfigs authorizes a change as IncrementalAlterConfigs does.
func (h *Handlers) admitGroupConfigs(c *pipeline.Context, change queuewire.GroupChange) (*kmsg.IncrementalAlterConfigsRequest, *metadata.Error) {
	// The limits of a request do not reach into its tagged field, and a record cannot hold a longer name.
	if len(change.Group) > math.MaxInt16 || len(change.Configs) > queuewire.MaxConfigs {
		return nil, invalidRequest("A group may have a name of %d bytes, and %d configs.", math.MaxInt16, queuewire.MaxConfigs)
	}
	alter := change.Request()
	r := &incrementOf(alter).resources[0]
	return alter, cmp.Or(c.RequireConfig(acl.AlterConfigs, r.ConfigResource), h.authorizeDeadLetters(c, r))
}

// allOrNothing returns the records of both operations, if the configs and count topics succeed.
func allOrNothing(alterConfigs, changeTopics metadata.Op, count int) metadata.Op {
	return func(m *metadata.Machine, nowMs int64) (metadata.Result, error) {
		configs, err := alterConfigs(m, nowMs)
		if err != nil {
			return metadata.Result{}, err
		}
		if r := alterResultsOf(configs.Response)[0]; r.ErrorCode != 0 {
			return metadata.Result{}, &metadata.Error{Code: r.ErrorCode, Message: *cmp.Or(r.ErrorMessage, new(""))}
		}
		topics, err := changeTopics(m, nowMs)
		if err != nil {
			return metadata.Result{}, err
		}
		codes, tags := topicResults(topics.Response)
		succeeded := slices.DeleteFunc(codes, func(code *int16) bool { return *code != 0 })
		if len(succeeded) != count {
			for _, code := range succeeded {
				*code = kerr.OperationNotAttempted.Code
			}
			return metadata.Result{Response: topics.Response}, nil
		}
		queuewire.Put(tags, queuewire.ConfigsIncluded{})
		if len(topics.Records) > 0 { // the configs change only together with a topic
			topics.Records = append(configs.Records, topics.Records...)
		}
		return topics, nil
	}
}

// topicResults points into a CreateTopics or DeleteTopics response.
func topicResults(response kmsg.Response) (codes []*int16, tags *kmsg.Tags) {
	switch r := response.(type) {
	case *kmsg.CreateTopicsResponse:
		for i := range r.Topics {
			codes = append(codes, &r.Topics[i].ErrorCode)
		}
		tags = &r.UnknownTags
	case *kmsg.DeleteTopicsResponse:
		for i := range r.Topics {
			codes = append(codes, &r.Topics[i].ErrorCode)
		}
		tags = &r.UnknownTags
	}
	return codes, tags
}

// startQueue carries out a queuewire.Start. The offsets are those of one topic.
func (h *Handlers) startQueue(name string, start *queuewire.Start, offsets map[sharestate.Key]int64) (map[uuid.UUID]error, error) {
	keys := slices.Collect(maps.Keys(offsets))
	switch {
	case h.Shares.QueueSettings(name) == nil: // or a worker would bring back the group of a deleted queue
		return nil, kafkaerr.New(kerr.GroupIDNotFound, "The group is not a queue.")
	case len(keys) == 0: // each partition has its error
		return nil, nil
	case keys[0].Topic != start.TopicID: // the offsets of a deleted topic would skip the first jobs of this one
		return nil, kerr.UnknownTopicID
	}
	return h.ShareOffsets.Change(name, func(m *group.Machine, nowMs int64) (*group.ShareChange, machine.Effects, error) {
		started := slices.ContainsFunc(m.SharePartitions(name), func(t logrecord.ShareTopic) bool { return t.ID == start.TopicID })
		if started && !start.Reset { // a second start would deliver the finished jobs again
			return nil, machine.Effects{}, nil
		}
		return m.AlterShareOffsets(nowMs, name, offsets)
	})
}

// explainNoTopics adds a queuewire.NoTopics to a group that was described without topics.
func (h *Handlers) explainNoTopics(c *pipeline.Context, g *kmsg.DescribeShareGroupOffsetsResponseGroup) {
	found, err := shareadmin.Find(h.ShareOffsets, g.GroupID)
	g.ErrorCode, g.ErrorMessage = c.ErrorFor(err)
	hidden := slices.ContainsFunc(found.Topics, func(t logrecord.ShareTopic) bool {
		return h.TopicName(t.ID) != "" && !c.May(acl.Describe, acl.Topic, t.Name)
	})
	queuewire.Put(&g.UnknownTags, queuewire.NoTopics{
		Hidden: hidden, NoGroup: !found.Exists, Taken: found.Taken, Emptied: found.Exists && !found.HasState,
		Startable: !hidden && h.startable(g.GroupID, found.Exists),
	})
}

// startable reports whether a queue that reads no topic may be started on the one with its name.
func (h *Handlers) startable(name string, hasGroup bool) bool {
	image := h.Controller.Image()
	topicConfigs := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: name})
	groupConfigs := image.Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: name})
	if topicConfigs[mirror.MarkKey] != "" { // it would repeat the jobs that the source has finished
		return false
	}
	// A group that is left has lost its topic. A deleted one may have read any topic, and the queue
	// would then run unrelated records as jobs.
	return hasGroup || topicConfigs[queuewire.Owner] == name || queuewire.CreatedBySQS(groupConfigs)
}

// unlistedQueues returns the queues that a list of this broker's groups lacks, as empty share groups.
// Until there are coordinators, every broker returns all.
func (h *Handlers) unlistedQueues(listed []kmsg.ListGroupsResponseGroup) (queues []kmsg.ListGroupsResponseGroup) {
	isListed := map[string]bool{}
	for _, g := range listed {
		isListed[g.Group] = true
	}
	image := h.Controller.Image()
	coordinators, exist := image.Topic(group.Topic)
	coordinates := func(id string) bool {
		return !exist || coordinators.Partitions[group.Partition(id, int32(len(coordinators.Partitions)))].Leader == h.NodeID
	}
	for r, configs := range image.ConfigResources() {
		if r.Type == metadata.GroupResource && !isListed[r.Name] && coordinates(r.Name) && h.Config().Queue(configs) != nil {
			queues = append(queues, kmsg.ListGroupsResponseGroup{Group: r.Name, ProtocolType: "share", GroupState: "Empty", GroupType: "share"})
		}
	}
	return queues
}
