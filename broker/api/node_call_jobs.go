package api

// noderpc.Jobs: sends, receives, settles and counts a queue's records for a user who has no share
// session; see package jobcall. Each operation has the ACLs and quotas of the API that it stands for.

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/internal/broker/security/quota"
	"sluice/internal/broker/share"
	"sluice/internal/broker/share/jobcall"
	"sluice/internal/contract/kafkaerr"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

// jobSendTimeoutMs is how long a send waits for its commit.
const jobSendTimeoutMs = 15_000

func (h *Handlers) callJobs(c *Context, payload []byte) Reply {
	if !h.shareGroupsEnabled(c) {
		return Respond(c.callResponse(nil, kafkaerr.New(kerr.UnsupportedVersion, "A broker does not support queues.")))
	}
	user, body, err := h.openDelegated(c, payload)
	if err != nil {
		return Respond(c.callResponse(nil, err))
	}
	startMetering(user, inbound{body: body})
	defer user.chargeRequestTime()
	var call jobcall.Call
	batch, err := jobcall.Decode(body, &call)
	if err != nil || len(call.Partitions) == 0 {
		return Respond(c.callResponse(nil, kerr.InvalidRequest))
	}
	return c.async(func() kmsg.Response {
		result, batches, err := h.runJobCall(user, &call, batch)
		if q, limited := user.quota(quota.Request); limited {
			user.usage.raise(q.Record(0))
		}
		response := c.callResponse(jobcall.Encode(&result, batches), err)
		response.UserThrottleMs = user.usage.throttleMs.Load()
		return response
	})
}

func (h *Handlers) runJobCall(c *Context, call *jobcall.Call, batch []byte) (result jobcall.Result, batches []byte, err error) {
	require := func(op acl.Operation) error {
		return cmp.Or(c.require(op, acl.Group, call.Queue), c.requireTopicID(op, call.Topic))
	}
	switch kmsg.Key(c.Key) {
	case jobcall.Send:
		err = c.requireTopicID(acl.Write, call.Topic)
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

func (h *Handlers) sendJobs(c *Context, call *jobcall.Call, batch []byte) ([]jobcall.Position, error) {
	b, _, err := record.Split(batch)
	if err != nil {
		return nil, kerr.InvalidRequest
	}
	name := h.topicName(call.Topic)
	if err := h.checkSchemas(c, name, h.TopicConfig(name).SchemaValidation, b, func() {}); err != nil {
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
		rebuilt, err := record.NewBuilder(record.Unattributed()).Add(fresh...).Build()
		if err != nil {
			return jobcall.Position{}, err
		}
		return h.appendJobs(c, call, rebuilt)
	})
}

// appendJobs produces a batch as this broker, since the user has been authorized and charged. It waits
// for the commit even if the user has gone, so that SendOnce sees the batch when the user retries.
func (h *Handlers) appendJobs(c *Context, call *jobcall.Call, b record.Batch) (jobcall.Position, error) {
	request := &kmsg.ProduceRequest{Acks: partition.AcksAll, TimeoutMillis: jobSendTimeoutMs, Topics: []kmsg.ProduceRequestTopic{{
		TopicID: call.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: call.Partitions[0], Records: b}},
	}}}
	createdMs := b.MaxTimestamp()
	request.SetVersion(c.row.max)
	own := &Context{
		Context: context.WithoutCancel(c), Principal: internalPrincipal, Key: c.Key, Version: request.Version,
		NowMs: h.NowMs(), handlers: h, row: c.row, origin: originInternal, forUser: true,
	}
	response, err := h.invokeAndWait(own, request)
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

func (h *Handlers) receiveJobs(c *Context, call *jobcall.Call) (jobcall.Result, []byte, error) {
	maxBytes := c.shareFetchAllowance(jobcall.MaxReceiveBytes)
	if maxBytes == 0 {
		return jobcall.Result{}, nil, kerr.ThrottlingQuotaExceeded
	}
	result, batches, err := h.Shares.Receive(c, call, maxBytes)
	if len(batches) > 0 {
		h.traffic(h.topicName(call.Topic)).Fetched(int64(len(batches)))
		if q, limited := c.quota(quota.Fetch); limited {
			c.usage.raise(q.Record(float64(len(batches))))
		}
	}
	return result, batches, err
}

func (h *Handlers) countJobs(c *Context, call *jobcall.Call) (result jobcall.Result, err error) {
	for _, index := range call.Partitions {
		status, err := h.Shares.Inspect(c, call.Queue, share.ID{Topic: call.Topic, Index: index}, 0)
		if err != nil {
			return result, err
		}
		result.Counts.Add(status.Counts)
	}
	return result, nil
}
