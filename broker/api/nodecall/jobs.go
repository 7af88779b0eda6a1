package nodecall

// noderpc.Jobs: sends, receives, settles and counts a queue's records for a user who has no share
// session; see package jobcall. Each operation has the ACLs and quotas of the API that it stands for.

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/security/quota"
	"sluice/broker/share/jobcall"
	"sluice/internal/auth/acl"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/replication/partition"
)

// jobSendTimeoutMs is how long a send waits for its commit.
const jobSendTimeoutMs = 15_000

func (h *Handler) callJobs(c *pipeline.Context, payload []byte) pipeline.Reply {
	if h.Shares == nil || !c.Offers(group.ShareFeature) {
		return pipeline.Respond(c.CallResponse(nil, kafkaerr.New(kerr.UnsupportedVersion, "A broker does not support queues.")))
	}
	user, body, err := h.OpenDelegated(c, payload)
	if err != nil {
		return pipeline.Respond(c.CallResponse(nil, err))
	}
	charge, throttleMs := user.MeterCall(body)
	defer charge()
	var call jobcall.Call
	batch, err := jobcall.Decode(body, &call)
	if err != nil || len(call.Partitions) == 0 {
		return pipeline.Respond(c.CallResponse(nil, kerr.InvalidRequest))
	}
	return c.Async(func() kmsg.Response {
		result, batches, err := h.runJobCall(user, &call, batch)
		response := c.CallResponse(jobcall.Encode(&result, batches), err)
		response.UserThrottleMs = throttleMs()
		return response
	})
}

func (h *Handler) runJobCall(c *pipeline.Context, call *jobcall.Call, batch []byte) (result jobcall.Result, batches []byte, err error) {
	require := func(op acl.Operation) error {
		return cmp.Or(c.Require(op, acl.Group, call.Queue), c.RequireTopicID(op, call.Topic))
	}
	switch kmsg.Key(c.Key) {
	case jobcall.Send:
		err = c.RequireTopicID(acl.Write, call.Topic)
		if err == nil {
			result.Sent, err = h.sendJobs(c, call, batch)
		}
	case jobcall.Receive:
		err = require(acl.Read)
		if err == nil {
			result, batches, err = h.receiveJobs(c, call)
		}
	case jobcall.Settle:
		err = require(acl.Read)
		if err == nil {
			result.Outcomes, err = h.Shares.Settle(c, call)
		}
	case jobcall.Count:
		err = require(acl.Describe)
		if err == nil {
			result, err = h.countJobs(c, call)
		}
	default:
		err = kerr.InvalidRequest
	}
	return result, batches, err
}

func (h *Handler) sendJobs(c *pipeline.Context, call *jobcall.Call, batch []byte) ([]jobcall.Position, error) {
	b, _, err := record.Split(batch)
	if err != nil {
		return nil, kerr.InvalidRequest
	}
	name := h.TopicName(call.Topic)
	if err := h.Produce.CheckSchemas(c, name, h.Produce.TopicConfig(name).SchemaValidation, b, func() {}); err != nil {
		return nil, err
	}
	if call.DedupHeader == "" {
		first, err := h.appendJobs(c, call, b)
		positions := slices.Repeat([]jobcall.Position{first}, int(min(max(b.Count(), 0), int32(len(b)))))
		for i := range positions {
			positions[i].Offset += int64(i)
		}
		return positions, err
	}
	var records []record.Record
	for r, err := range b.Records(0) {
		if err != nil {
			return nil, kerr.InvalidRequest
		}
		records = append(records, r)
	}
	return h.Shares.SendOnce(c, call, records, func(fresh []record.Record) (jobcall.Position, error) {
		// By its producer, the log recognizes the repetition of a batch that is not yet committed.
		header := record.Unattributed()
		header.ProducerID, header.ProducerEpoch, header.BaseSequence = b.ProducerID(), b.ProducerEpoch(), b.BaseSequence()
		rebuilt, err := record.NewBuilder(header).Add(fresh...).Build()
		if err != nil {
			return jobcall.Position{}, err
		}
		return h.appendJobs(c, call, rebuilt)
	})
}

// appendJobs produces a batch as this broker, since the user has been authorized and charged. It waits
// for the commit even if the user has gone, so that SendOnce sees the batch when the user retries.
func (h *Handler) appendJobs(c *pipeline.Context, call *jobcall.Call, b record.Batch) (jobcall.Position, error) {
	request := &kmsg.ProduceRequest{Acks: partition.AcksAll, TimeoutMillis: jobSendTimeoutMs, Topics: []kmsg.ProduceRequestTopic{{
		TopicID: call.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: call.Partitions[0], Records: b}},
	}}}
	createdMs := b.MaxTimestamp()
	response, err := c.RunForUser(request)
	if err != nil {
		return jobcall.Position{}, err
	}
	p := response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	first := jobcall.Position{Offset: p.BaseOffset, TimestampMs: p.LogAppendTime}
	if p.LogAppendTime == record.NoTimestamp {
		first.TimestampMs = createdMs
	}
	return first, kafkaerr.FromResponse(p.ErrorCode, p.ErrorMessage)
}

func (h *Handler) receiveJobs(c *pipeline.Context, call *jobcall.Call) (jobcall.Result, []byte, error) {
	maxBytes := c.ShareFetchAllowance(jobcall.MaxReceiveBytes)
	if maxBytes == 0 {
		return jobcall.Result{}, nil, kerr.ThrottlingQuotaExceeded
	}
	result, batches, err := h.Shares.Receive(c, call, maxBytes)
	if len(batches) > 0 {
		h.Traffic(h.TopicName(call.Topic)).Fetched(int64(len(batches)))
		c.RecordUsage(quota.Fetch, float64(len(batches)))
	}
	return result, batches, err
}

func (h *Handler) countJobs(c *pipeline.Context, call *jobcall.Call) (result jobcall.Result, err error) {
	for _, index := range call.Partitions {
		status, err := h.Shares.Inspect(c, call.Queue, topicpartition.Key{TopicID: call.Topic, Index: index}, 0)
		if err != nil {
			return result, err
		}
		result.Counts.Add(status.Counts)
	}
	return result, nil
}
