package api

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/internal/auth/acl"
)

// hiddenAssignment is Kafka's message for a group with topics that the client may not describe.
const hiddenAssignment = "The group has described topic(s) that the client is not authorized to describe."

// A groupDescriber serves the Describe API of one group type. G is the result for one group.
type groupDescriber[G any] struct {
	enabled           bool
	allowEmptyID      bool
	includeOperations bool

	describe func(m *group.Machine, id string) G
	fields   func(*G) groupFields
	size     func(*G) int
	respond  func([]G) kmsg.Response

	topics func(*G) []string // those that the result reveals; nil if it reveals none
	hidden string            // the error message if the client may not describe one of them
}

// groupFields points to the fields that all group types' results have.
type groupFields struct {
	id         *string
	code       *int16
	message    **string
	operations *int32
}

func (d groupDescriber[G]) serve(h *Handlers, c *pipeline.Context, ids []string) pipeline.Reply {
	reply, complete := c.PendingReply()
	size := c.Node().NewResponseSize()
	results := make([]G, len(ids))
	all := newCountdown(len(ids), func() {
		if size.Over() {
			complete(size.TooLarge())
			return
		}
		complete(pipeline.Respond(d.respond(results)))
	})
	for i, id := range ids {
		done := func(err error) {
			d.finish(c, &results[i], id, err)
			all.done()
		}
		if err := d.check(c, id); err != nil {
			done(err)
			continue
		}
		h.submitGroup(id, func(m *group.Machine, _ int64) (machine.Effects, error) {
			if !size.Over() {
				results[i] = d.describe(m, id)
				size.Add(d.size(&results[i]))
			}
			return machine.Effects{}, nil
		}, done)
	}
	return reply
}

func (d groupDescriber[G]) check(c *pipeline.Context, id string) error {
	if !d.enabled {
		return kerr.UnsupportedVersion
	}
	err := c.Require(acl.Describe, acl.Group, id)
	if id == "" && !d.allowEmptyID {
		return cmp.Or[error](err, kerr.InvalidGroupID)
	}
	return err
}

// finish adds the authorized operations to a result, or replaces it with an error.
func (d groupDescriber[G]) finish(c *pipeline.Context, result *G, id string, err error) {
	var message *string
	if err == nil && d.topics != nil && !c.Unrestricted() {
		err, message = c.RequireTopics(acl.Describe, slices.Values(d.topics(result))), &d.hidden
	}
	if f := d.fields(result); err != nil {
		*result = *new(G)
		*f.id, *f.code, *f.message, *f.operations = id, c.Code(err), message, pipeline.OperationsOmitted
	} else if *f.code == 0 {
		*f.operations = c.Operations(d.includeOperations, acl.Group, id)
	}
}
