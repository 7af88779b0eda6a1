package nodecall

// noderpc.AppendAt: appends a batch only if the log ends where the caller expects.

import (
	"encoding/json"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/api/produce"
	"sluice/broker/backend"
	"sluice/broker/peer/noderpc"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

// appendAtTimeoutMs is how long an append waits for its commit.
const appendAtTimeoutMs = 2_000

// conditionalAppends orders the AppendAt calls on this broker. They are rare, so all partitions share it.
type conditionalAppends struct {
	sync.Mutex      // held from the check of the log end offset to the append
	refused    bool // set when a call fails that check, and cleared by the next one that passes
}

func (h *Handler) callAppendAt(c *pipeline.Context, payload []byte) pipeline.Reply {
	var call noderpc.Append
	if err := json.Unmarshal(payload, &call); err != nil {
		return pipeline.Respond(c.CallResponse(nil, kerr.InvalidRequest))
	}
	return c.Async(func() kmsg.Response {
		result, err := h.appendAt(c, &call)
		if err != nil {
			return c.CallResponse(nil, err)
		}
		return c.CallResponse(json.Marshal(result))
	})
}

func (h *Handler) appendAt(c *pipeline.Context, call *noderpc.Append) (result noderpc.Appended, err error) {
	topic, exists := h.Controller.Image().TopicByID(call.Topic)
	if !exists {
		return result, kerr.UnknownTopicID
	}
	replica, err := h.Produce.Replicas.Get(topic.Name, call.Partition)
	if err != nil {
		return result, err
	}
	if replica.TopicID() != call.Topic {
		return result, kerr.UnknownTopicID
	}
	rules := produce.RulesOf(h.Produce.TopicConfig(topic.Name), c)
	rules.NoZstd = false
	valid, err := record.Validate(call.Batch, rules)
	if err != nil {
		return result, err
	}
	appended, contended, err := h.conditionalAppends.append(replica, call, valid.Batch, c.NowMs)
	if err != nil {
		return result, err
	}
	err = h.Produce.AwaitCommit(c, replica, appended, appendAtTimeoutMs)
	h.AppendedAt(topic.Name)
	return noderpc.Appended{Contended: contended}, err
}

// append checks the leader epoch in both steps, so the log cannot have been truncated between them.
func (a *conditionalAppends) append(replica backend.Replica, call *noderpc.Append, batch record.Batch, nowMs int64) (_ partition.AppendResult, contended bool, _ error) {
	a.Lock()
	defer a.Unlock()
	epoch := record.LeaderEpoch(call.LeaderEpoch)
	end, err := replica.EndOffsetForEpoch(epoch, epoch)
	if err != nil {
		return partition.AppendResult{}, false, err
	}
	if end.EndOffset != call.Offset {
		a.refused = true
		return partition.AppendResult{}, false, kerr.OffsetOutOfRange
	}
	contended = a.refused
	a.refused = false
	appended, err := replica.Append(batch, partition.AppendQuery{RequiredAcks: partition.AcksAll, LeaderEpoch: epoch}, record.Client, nowMs)
	return appended, contended, err
}
