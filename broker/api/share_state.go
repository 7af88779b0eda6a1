package api

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/share/persister"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/uuid"
)

// stateCall collects the partitions of one of the five share state RPCs.
type stateCall struct {
	op         sharestate.Op
	group      string
	requests   []sharestate.Request
	results    []stateResult
	emptyTopic bool
}

// stateFailurePrefixes start Kafka's message when the coordinator could not run an operation.
var stateFailurePrefixes = map[sharestate.Op]string{
	sharestate.Initialize: "Unable to initialize share group state: ",
	sharestate.Read:       "Unable to read share group state: ",
	sharestate.Write:      "Unable to write share group state: ",
	sharestate.Delete:     "Unable to delete share group state: ",
	sharestate.Summarize:  "Unable to read share group state summary: ",
}

// stateResult fills in one partition of the response.
type stateResult func(s sharestate.State, code int16, message *string)

// add returns the partition's request, which is valid until the next call.
func (call *stateCall) add(topic uuid.UUID, index int32, s sharestate.State, result stateResult) *sharestate.Request {
	key := sharestate.Key{Group: call.group, Topic: topic, Partition: index}
	call.requests = append(call.requests, sharestate.Request{Op: call.op, Key: key, State: s})
	call.results = append(call.results, result)
	return &call.requests[len(call.requests)-1]
}

// runStateCall sends response once every partition is filled in. As in Kafka, a request without a
// group, or with a topic that has no partitions, gets an empty response.
func (h *Handlers) runStateCall(c *pipeline.Context, call *stateCall, request kmsg.Request, response kmsg.Response) pipeline.Reply {
	denied := c.RequireCluster(acl.ClusterAction)
	if denied == nil && (call.group == "" || call.emptyTopic) {
		return pipeline.Respond(request.ResponseKind())
	}
	reply, complete := c.PendingReply()
	size := h.NewResponseSize()
	all := newCountdown(len(call.requests), func() {
		if size.Over() {
			complete(size.TooLarge())
			return
		}
		complete(pipeline.Respond(response))
	})
	topic, exists := h.Controller.Image().Topic(owntopic.ShareState)
	for i, r := range call.requests {
		var state sharestate.State
		done := func(err error) {
			if err != nil {
				state = sharestate.State{Completed: -1}
			}
			if err != nil && denied == nil && kafkaerr.Message(err) == nil {
				code, message := c.ErrorFor(machine.OperationError(err))
				if message != nil {
					message = new(stateFailurePrefixes[call.op] + *message)
				}
				err = kafkaerr.FromResponse(code, message)
			}
			if code, message := c.DetailedError(err); call.op != sharestate.Read || size.Add(pipeline.ElementBytes*(len(state.Batches)+len(state.Leases))) {
				call.results[i](state, code, message)
			}
			all.done()
		}
		if denied != nil || !exists || h.ShareStates == nil {
			done(cmp.Or[error](denied, kerr.NotCoordinator))
			continue
		}
		h.ShareStates.Submit(persister.StatePartition(topic, r.Key), func(m *sharestate.Machine, nowMs int64) (effects machine.Effects, err error) {
			state, effects, err = m.Do(nowMs, r)
			// The message distinguishes the machine's rejection from a log failure with the same code.
			return effects, kafkaerr.FromResponse(c.DetailedError(err))
		}, done)
	}
	return reply
}
