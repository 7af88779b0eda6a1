package pipeline

// The stage in this file reports the errors that no handler has reported, so that a new error of a
// producer's or a consumer's API is visible without any code of its own.

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/refusal"
	"sluice/protocol/ext/report"
)

// unattended describes a request that a client sends in the background, where no caller sees its errors.
type unattended struct {
	kind  report.RefusalKind // empty for any other request
	group string             // empty if the request names none, or several
}

// unattendedOf is the table of those requests. TestUnattended_CoversEveryAPI lists the other APIs.
func unattendedOf(request kmsg.Request) unattended {
	switch r := request.(type) {
	case *kmsg.ProduceRequest, *kmsg.InitProducerIDRequest, *kmsg.AddPartitionsToTxnRequest, *kmsg.EndTxnRequest:
		return unattended{kind: report.RefusedRecords}
	case *kmsg.FetchRequest, *kmsg.ListOffsetsRequest, *kmsg.OffsetForLeaderEpochRequest:
		return unattended{kind: report.RefusedFetch}
	case *kmsg.ShareFetchRequest:
		return unattended{report.RefusedFetch, *cmp.Or(r.GroupID, new(""))}
	case *kmsg.ShareAcknowledgeRequest:
		return unattended{report.RefusedAcknowledgements, *cmp.Or(r.GroupID, new(""))}
	case *kmsg.OffsetCommitRequest:
		return unattended{report.RefusedOffsets, r.Group}
	case *kmsg.AddOffsetsToTxnRequest:
		return unattended{report.RefusedOffsets, r.Group}
	case *kmsg.TxnOffsetCommitRequest:
		return unattended{report.RefusedOffsets, r.Group}
	case *kmsg.JoinGroupRequest:
		return unattended{report.RefusedGroup, r.Group}
	case *kmsg.SyncGroupRequest:
		return unattended{report.RefusedGroup, r.Group}
	case *kmsg.HeartbeatRequest:
		return unattended{report.RefusedGroup, r.Group}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return unattended{report.RefusedGroup, r.Group}
	case *kmsg.ShareGroupHeartbeatRequest:
		return unattended{report.RefusedGroup, r.GroupID}
	case *kmsg.StreamsGroupHeartbeatRequest:
		return unattended{report.RefusedGroup, r.Group}
	case *kmsg.OffsetFetchRequest:
		if len(r.Groups) == 1 {
			return unattended{report.RefusedGroup, r.Groups[0].Group}
		}
		return unattended{report.RefusedGroup, r.Group}
	case *kmsg.FindCoordinatorRequest:
		switch {
		case r.CoordinatorType == 1: // of a transaction
			return unattended{kind: report.RefusedRecords}
		case len(r.CoordinatorKeys) == 1:
			return unattended{report.RefusedGroup, r.CoordinatorKeys[0]}
		}
		return unattended{report.RefusedGroup, r.CoordinatorKey}
	}
	return unattended{}
}

// noteUnattended keeps what reportErrors needs of the request.
func noteUnattended(c *Context, in inbound) (Reply, bool) {
	c.unattended = unattendedOf(in.request)
	return Reply{}, false
}

// reportErrors reports the errors in the response to an unattended request, unless its handler has done so
// with the topic and the cause.
func reportErrors(c *Context, reply Reply, _ replyPath) Reply {
	if c.unattended.kind != "" && !c.reported.Load() {
		reply.EachCode(func(code int16) { c.ReportCode("", code) })
	}
	return reply
}

// ReportCode reports one code in the response to an unattended request. The topic may be empty.
func (c *Context) ReportCode(topic string, code int16) {
	if code != 0 && !isRoutine(kmsg.Key(c.Key), code) && !c.IsOwnClient() {
		c.ReportRefusal(refusal.Event{Kind: c.unattended.kind, Topic: topic, Group: c.unattended.group, Err: kerr.ErrorForCode(code)})
	}
}

// isRoutine reports whether an error is a step of the protocol, which a healthy client may get all day.
func isRoutine(key kmsg.Key, code int16) bool {
	switch code {
	case kerr.MemberIDRequired.Code, kerr.RebalanceInProgress.Code, kerr.ConcurrentTransactions.Code,
		kerr.FetchSessionIDNotFound.Code, kerr.InvalidFetchSessionEpoch.Code,
		kerr.OperationNotAttempted.Code: // another partition of the response has the cause
		return true
	case kerr.GroupIDNotFound.Code:
		return key == kmsg.OffsetFetch // a new group has no offsets
	}
	return false
}
