package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/internal/auth/acl"
)

// OffsetFetch, versions 0 to 10. Version 0, which read ZooKeeper, is served like version 1.
//
//	2   null topics select all, group error code
//	3   throttle time
//	5   leader epochs (KIP-320)
//	6   flexible
//	7   require_stable (KIP-447)
//	8   several groups (KIP-709)
//	9   member id and epoch of consumer groups (KIP-848)
//	10  topic ids
//
// Partitions without a commit have offset -1 and no error, even if there is no such group. Topics
// are in the order of the request, with unknown ids last.
//
// Differences from Apache Kafka: without require_stable Kafka responds immediately from the last
// committed state; Sluice waits for pending writes to commit and returns the newer state. Sluice
// hides the offsets of a recreated topic in all versions, Kafka only from version 10.

const (
	firstFetchGroupError   = 2  // adds the group error code
	firstFetchManyGroups   = 8  // adds multiple groups
	firstFetchByTopicID    = 10 // adds topic ids
	noCommittedOffset      = -1
	noCommittedLeaderEpoch = -1
)

func (h *Handlers) offsetFetch(c *pipeline.Context, request *kmsg.OffsetFetchRequest) pipeline.Reply {
	groups := request.Groups
	if c.Version < firstFetchManyGroups {
		groups = []kmsg.OffsetFetchRequestGroup{oneGroup(request)}
	}
	reply, complete := c.PendingReply()
	size := h.NewResponseSize()
	results := make([]kmsg.OffsetFetchResponseGroup, len(groups))
	all := newCountdown(len(groups), func() {
		if size.Over() {
			complete(size.TooLarge())
			return
		}
		response := request.ResponseKind().(*kmsg.OffsetFetchResponse)
		response.Groups = results
		if c.Version < firstFetchManyGroups {
			onlyGroup(response, &results[0])
		}
		complete(pipeline.Respond(response))
	})
	for i := range groups {
		h.fetchOffsets(c, groups[i], request.RequireStable, size, func(result kmsg.OffsetFetchResponseGroup) {
			results[i] = result
			all.done()
		})
	}
	return reply
}

func (h *Handlers) fetchOffsets(c *pipeline.Context, asked kmsg.OffsetFetchRequestGroup, requireStable bool, size *pipeline.ResponseSize, done func(kmsg.OffsetFetchResponseGroup)) {
	if err := c.Require(acl.Describe, acl.Group, asked.Group); err != nil {
		done(failedOffsetFetch(c, &asked, err))
		return
	}
	var refused []kmsg.OffsetFetchResponseGroupTopic
	if asked.Topics != nil {
		image := h.Controller.Image()
		known := make([]kmsg.OffsetFetchRequestGroupTopic, 0, len(asked.Topics))
		for _, t := range asked.Topics {
			if c.Version >= firstFetchByTopicID {
				t.Topic = h.TopicName(t.TopicID)
				if t.Topic == "" {
					refused = append(refused, failedTopic(t, kerr.UnknownTopicID.Code))
					continue
				}
			} else if topic, ok := image.Topic(t.Topic); ok {
				t.TopicID = topic.ID
			}
			if !c.Authorize(acl.Describe, acl.Topic, t.Topic) {
				refused = append(refused, failedTopic(t, kerr.TopicAuthorizationFailed.Code))
				continue
			}
			known = append(known, t)
		}
		asked.Topics = known
	}
	var fetched kmsg.OffsetFetchResponseGroup
	h.submitGroup(asked.Group, func(m *group.Machine, nowMs int64) (machine.Effects, error) {
		// Results wait for pending writes, so counting them only in done would let all be built first.
		if !size.Over() {
			fetched = m.FetchOffsets(&asked, requireStable)
			size.Add(fetchedOffsetsBytes(&fetched))
		}
		return machine.Effects{}, nil
	}, func(err error) {
		h.raiseCleared(&fetched)
		switch {
		case err != nil:
			fetched = failedOffsetFetch(c, &asked, err)
		case fetched.ErrorCode != 0:
		case asked.Topics != nil:
			fetched.Topics = append(fetched.Topics, refused...)
		default:
			fetched.Topics = slices.DeleteFunc(fetched.Topics, func(t kmsg.OffsetFetchResponseGroupTopic) bool {
				return !c.May(acl.Describe, acl.Topic, t.Topic)
			})
			if c.Version >= firstFetchByTopicID {
				h.nameByID(&fetched)
			}
		}
		done(fetched)
	})
}

// failedOffsetFetch reports a group's error, on each partition if the version has no other place.
func failedOffsetFetch(c *pipeline.Context, asked *kmsg.OffsetFetchRequestGroup, err error) kmsg.OffsetFetchResponseGroup {
	result := kmsg.OffsetFetchResponseGroup{Group: asked.Group}
	if c.Version >= firstFetchGroupError {
		result.ErrorCode = c.Code(err)
		return result
	}
	for _, t := range asked.Topics {
		result.Topics = append(result.Topics, failedTopic(t, c.Code(err)))
	}
	return result
}

// nameByID fills in topic ids and drops deleted topics.
func (h *Handlers) nameByID(g *kmsg.OffsetFetchResponseGroup) {
	image := h.Controller.Image()
	kept := g.Topics[:0]
	for _, t := range g.Topics {
		if topic, ok := image.Topic(t.Topic); ok {
			t.TopicID = topic.ID
			kept = append(kept, t)
		}
	}
	g.Topics = kept
}

// failedTopic sets the error on each partition of a topic.
func failedTopic(t kmsg.OffsetFetchRequestGroupTopic, code int16) kmsg.OffsetFetchResponseGroupTopic {
	failed := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic, TopicID: t.TopicID}
	metadata := ""
	for _, p := range t.Partitions {
		failed.Partitions = append(failed.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
			Partition: p, Offset: noCommittedOffset, LeaderEpoch: noCommittedLeaderEpoch, Metadata: &metadata, ErrorCode: code,
		})
	}
	return failed
}

// oneGroup converts a single-group request to the multi-group form.
func oneGroup(request *kmsg.OffsetFetchRequest) kmsg.OffsetFetchRequestGroup {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = request.Group
	if request.Topics != nil {
		g.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(request.Topics))
		for i, t := range request.Topics {
			g.Topics[i] = kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions}
		}
	}
	return g
}

// onlyGroup converts a result to the single-group response form.
func onlyGroup(response *kmsg.OffsetFetchResponse, g *kmsg.OffsetFetchResponseGroup) {
	response.Groups = nil
	response.ErrorCode = g.ErrorCode
	response.Topics = make([]kmsg.OffsetFetchResponseTopic, len(g.Topics))
	for i, t := range g.Topics {
		partitions := make([]kmsg.OffsetFetchResponseTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			partitions[j] = kmsg.OffsetFetchResponseTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata, ErrorCode: p.ErrorCode,
			}
		}
		response.Topics[i] = kmsg.OffsetFetchResponseTopic{Topic: t.Topic, Partitions: partitions}
	}
}
