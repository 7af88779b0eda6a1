package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/internal/auth/acl"
	"sluice/internal/brief"
	"sluice/protocol/ext/queuewire"
)

// DeleteGroups, versions 0 to 3.
//
//	1: throttle time. 2: flexible. 3: error messages, of which classic groups have none.
//
// A group without members is deleted with its offsets. Duplicate groups get one result.
//
// Differences from Apache Kafka: results are in the order of the request; Kafka sorts them by
// partition. The groups of a queue need queuewire.DeletesProgress.

func (h *Handlers) deleteGroups(c *pipeline.Context, request *kmsg.DeleteGroupsRequest) pipeline.Reply {
	reply, complete := c.Pending()
	ids, deliberate := brief.Distinct(request.Groups), queuewire.Get[queuewire.DeletesProgress](&request.UnknownTags) != nil
	results := make([]kmsg.DeleteGroupsResponseGroup, len(ids))
	all := newCountdown(len(ids), func() {
		response := request.ResponseKind().(*kmsg.DeleteGroupsResponse)
		response.Groups = results
		for _, g := range results {
			if g.ErrorCode == 0 {
				c.AuditChange(acl.Group, g.Group, "deleted")
			}
		}
		complete(response)
	})
	for i, id := range ids {
		if err := c.Require(acl.Delete, acl.Group, id); err != nil {
			results[i] = kmsg.DeleteGroupsResponseGroup{Group: id, ErrorCode: c.Code(err)}
			all.done()
			continue
		}
		hasShareState, isQueue := false, h.Shares != nil && h.Shares.QueueSettings(id) != nil
		isRedrive := h.recordsRedrives(id)
		h.submitGroup(id, func(m *group.Machine, nowMs int64) (machine.Effects, error) {
			hasShareState = m.HasShareState(id)
			// Such a group is empty between jobs, and with SQS always, so a clean-up would delete it.
			if !deliberate && (hasShareState && isQueue || isRedrive && hasOffsets(m, id)) {
				hasShareState = false
				results[i] = kmsg.DeleteGroupsResponseGroup{Group: id, ErrorCode: kerr.NonEmptyGroup.Code, ErrorMessage: new(queuewire.GroupIsNeeded)}
				return machine.Effects{}, nil
			}
			deleted, effects := m.DeleteGroups(nowMs, ids[i:i+1])
			results[i] = deleted[0]
			return effects, nil
		}, func(err error) {
			if err == nil && hasShareState && h.ShareOffsets != nil { // the machine has refused
				go func() {
					results[i].ErrorCode = c.Code(h.ShareOffsets.DeleteGroup(id))
					all.done()
				}()
				return
			}
			if err != nil {
				results[i] = kmsg.DeleteGroupsResponseGroup{Group: id, ErrorCode: c.Code(err)}
			}
			all.done()
		})
	}
	return reply
}

// recordsRedrives reports whether a group's offsets say which dead letters of a queue are dealt with. Without
// them, the next redrive would run retried and discarded letters again.
func (h *Handlers) recordsRedrives(id string) bool {
	queue := queuewire.RedrivenQueue(id)
	return queue != "" && h.Shares != nil && h.Shares.QueueSettings(queue) != nil
}

func hasOffsets(m *group.Machine, id string) bool {
	for range m.ProgressOf(id) {
		return true
	}
	return false
}
