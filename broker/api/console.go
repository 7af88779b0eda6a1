package api

import (
	"bytes"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/console/relay"
	"sluice/internal/acl"
	"sluice/protocol/frame"
)

// consoleAPIs are the requests that a console may make on behalf of its user. None of them issues
// a token for that user.
var consoleAPIs = []kmsg.Key{
	kmsg.ApiVersions, kmsg.Metadata, kmsg.FindCoordinator, kmsg.DescribeCluster, kmsg.DescribeQuorum,
	kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch, kmsg.DeleteRecords,
	kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions,
	kmsg.DescribeConfigs, kmsg.IncrementalAlterConfigs, kmsg.ListConfigResources,
	kmsg.ListGroups, kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe, kmsg.StreamsGroupDescribe,
	kmsg.ShareGroupDescribe, kmsg.DeleteGroups, kmsg.OffsetFetch, kmsg.OffsetCommit,
	kmsg.DescribeShareGroupOffsets, kmsg.AlterShareGroupOffsets,
	kmsg.InitProducerID, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn,
	kmsg.ListTransactions, kmsg.DescribeTransactions,
	kmsg.DescribeACLs, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.DescribeClientQuotas, kmsg.AlterClientQuotas,
	kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials,
}

// relayRow serves the Envelopes of other nodes' consoles. It is outside the table, so ApiVersions
// does not list it.
var relayRow = route(kmsg.Envelope, 0, 0, (*Handlers).relayFromPeer)

// networkRow returns the row for a request from a connection, or nil.
func (h *Handlers) networkRow(key int16, listener string) *row {
	if key == relayRow.key && h.ConsoleReport != nil && listener == h.Config().InterBrokerListenerName {
		return &relayRow
	}
	return h.table.find(key)
}

// relayFromPeer blocks its connection until the response is ready. That limits a peer to one
// in-memory Fetch response at a time.
func (h *Handlers) relayFromPeer(c *Context, request *kmsg.EnvelopeRequest) Reply {
	if relay.KindOf(request) == 0 {
		return Hangup("not served on broker listeners")
	}
	// The peer can name any user, and clients may share this listener, so CLUSTER_ACTION is not enough.
	if !c.unrestricted() && h.Authorizer.Decide(c.subject(), acl.ClusterAction.OnCluster()).Reason != acl.SuperUser {
		return Respond(failed(request, kerr.ClusterAuthorizationFailed.Code, nil))
	}
	request.RequestData = bytes.Clone(request.RequestData) // the handler may outlive the connection
	response, err := h.relay(&Context{Context: c.Context, Request: c.Request}, request)
	if err != nil {
		return Hangup(err.Error())
	}
	return Respond(response)
}

// Relay serves an Envelope from this node's console, as the user that the Envelope names.
func (h *Handlers) Relay(ctx context.Context, request *kmsg.EnvelopeRequest) (*kmsg.EnvelopeResponse, error) {
	return h.relay(&Context{Context: ctx}, request)
}

func (h *Handlers) relay(c *Context, request *kmsg.EnvelopeRequest) (*kmsg.EnvelopeResponse, error) {
	if relay.KindOf(request) == relay.ReportQuery {
		report, err := h.ConsoleReport(request.RequestData)
		return &kmsg.EnvelopeResponse{ResponseData: report}, err
	}
	c.handlers, c.origin, c.NowMs, c.Listener = h, originConsole, h.NowMs(), h.Config().InterBrokerListenerName
	body, refused := c.open(request)
	if refused != nil {
		return &kmsg.EnvelopeResponse{ErrorCode: refused.Code}, nil //nolint:nilerr // the response carries it
	}
	later := make(chan Reply, 1)
	c.sink = func(r Reply) { later <- r }
	reply := c.guard(func() Reply { return h.invokeEncoded(c, body) })
	if reply.kind == replyPending {
		select {
		case reply = <-later:
		case <-c.Done():
			if c.completed.Swap(true) { // otherwise complete will discard the reply
				(<-later).discard()
			}
			return nil, c.Err()
		}
	}
	body, err := reply.body(c.Version)
	header := frame.AppendResponseHeader(nil, c.Key, c.Version, c.CorrelationID)
	return &kmsg.EnvelopeResponse{ResponseData: append(header, body...)}, err
}

// envelopedRow returns the row for the request in an Envelope, or nil if it may not arrive that way.
func (c *Context) envelopedRow() *row {
	if c.origin == originConsole {
		if !slices.Contains(consoleAPIs, kmsg.Key(c.Key)) {
			return nil
		}
		return c.handlers.table.find(c.Key)
	}
	if row := c.handlers.controllerTable.find(c.Key); row != nil && row.fromEnvelope {
		return row
	}
	return nil
}
