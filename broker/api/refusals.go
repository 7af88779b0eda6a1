package api

// The handlers report here the errors that a client could miss; see package refusal.

import (
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/server"
	"sluice/internal/broker/refusal"
	"sluice/internal/contract/report"
	"sluice/protocol/frame"
	"sluice/replication/partition"
)

// reportRefusal completes e with the client's identity. The brokers' own services handle their errors,
// and the console shows them to its user.
func (c *Context) reportRefusal(e refusal.Event) {
	if c.origin != originNetwork {
		return
	}
	c.reported.Store(true)
	e.ClientID, e.Host = c.ClientID, hostAddress(c.RemoteAddr).String()
	if c.Principal != Anonymous {
		e.User = c.Principal.Name
	}
	c.handlers.Refusals.Note(e)
}

// isOwnClient reports whether the client claims to be a command of Sluice, which shows its errors, or a
// node, which reports them among its contacts.
func (c *Context) isOwnClient() bool { return isOwnClientID(c.ClientID) }

func isOwnClientID(id string) bool {
	return id == "sluice" || strings.HasPrefix(id, "sluice-") || peerClientID.MatchString(id)
}

// reportRefusedRecords reports one partition of a Produce request.
func (p *produceCall) reportRefusedRecords(topic string, err error) {
	p.context.reportRefusal(refusal.Event{Kind: report.RefusedRecords, Topic: topic, Err: err, Unanswered: p.request.Acks == 0})
}

// reportRefusedProducer reports a producer that gets no ID, and so never sends its records.
func (c *Context) reportRefusedProducer(err error) {
	c.reportRefusal(refusal.Event{Kind: report.RefusedRecords, Err: err})
}

// longPause is the clients' default request timeout. A shorter pause is a quota's ordinary effect.
const longPause = 30 * time.Second

// reportLongPause reports a producer that its quota pauses for so long that it may drop its records.
func (c *Context) reportLongPause(pause time.Duration) {
	if pause >= longPause {
		reason := fmt.Sprintf("its quota has paused the producer for %v, in which its records may time out", pause.Round(time.Second))
		c.reportRefusal(refusal.Event{Kind: report.RefusedRecords, Err: &messageError{kerr.ThrottlingQuotaExceeded, reason}})
	}
}

// reportRefusedFetch reports one failed partition of a consumer's fetch.
func (f *fetchCall) reportRefusedFetch(part *fetchPart) {
	if f.follower == partition.NoBroker {
		f.context.reportCode(f.handlers.topicLabel(part.partition.Topic, part.partition.Key.TopicID), part.code)
	}
}

// reportRefusedTopic reports a topic that a Metadata request names. A producer holds its records back, and
// drops them after its timeout.
func (m *metadataBuilder) reportRefusedTopic(request *kmsg.MetadataRequest, topic string, code int16) {
	if m.context.isOwnClient() && !allowsCreation(request) {
		return
	}
	err := kerr.ErrorForCode(code)
	if code == kerr.UnknownTopicOrPartition.Code && allowsCreation(request) {
		err = refusal.NotCreated{Enabled: m.autoCreate}
	}
	m.context.reportRefusal(refusal.Event{Kind: report.RefusedTopic, Topic: topic, Err: err})
}

// reportRefusedOffsets reports the errors of a commit. An automatic or asynchronous one has no caller
// that would see them.
func (c *Context) reportRefusedOffsets(group string, response *kmsg.OffsetCommitResponse) {
	for i := range response.Topics {
		t := &response.Topics[i]
		for j := range t.Partitions {
			if code := t.Partitions[j].ErrorCode; code != 0 {
				topic := c.handlers.topicLabel(t.Topic, t.TopicID)
				c.reportRefusal(refusal.Event{Kind: report.RefusedOffsets, Topic: topic, Group: group, Err: kerr.ErrorForCode(code)})
			}
		}
	}
}

// reportRefusedTxnOffsets reports the errors of a commit in a transaction.
func (c *Context) reportRefusedTxnOffsets(group string, response *kmsg.TxnOffsetCommitResponse) {
	for i := range response.Topics {
		t := &response.Topics[i]
		for j := range t.Partitions {
			if code := t.Partitions[j].ErrorCode; code != 0 {
				topic := c.handlers.topicLabel(t.Topic, t.TopicID)
				c.reportRefusal(refusal.Event{Kind: report.RefusedOffsets, Topic: topic, Group: group, Err: kerr.ErrorForCode(code)})
			}
		}
	}
}

// reportUnreadable reports a request that is malformed or of an unsupported version. Its client sees
// only that the connection closes.
func (c *Context) reportUnreadable(reason string) {
	c.reportRefusal(refusal.Event{Kind: report.RefusedRequest, Err: &messageError{kerr.InvalidRequest, reason}})
}

// reportHangup reports a close that nothing else has explained, and returns its reason. The client
// reconnects and repeats its request, so that the close counts only if it persists.
func (c *Context) reportHangup(r Reply) (reason string) {
	reason = c.hangupReason(r)
	if c.Err() != nil { // already closed, as by a consumer that exits while its fetch waits
		return reason
	}
	if !c.reported.Load() && c.injection == nil && !c.isOwnClient() {
		c.reportRefusal(refusal.Event{Kind: report.RefusedRequest, Err: &messageError{kerr.NetworkException, reason}})
	}
	return reason
}

// reportRefusedLogin reports a failed login, which librdkafka retries until its records time out.
func (c *Context) reportRefusedLogin(err *kerr.Error) {
	if !c.isOwnClient() {
		c.reportRefusal(refusal.Event{Kind: report.RefusedLogin, Err: err})
	}
}

// Oversize implements server.OversizeWatcher.
func (h *Handlers) Oversize(conn *server.Conn, principalName, clientID string, refused *frame.BadLength) {
	reason := fmt.Sprintf("a request has %d bytes, and the limit is %d", refused.Length, refused.Max)
	h.reportClosed(conn.RemoteAddr(), principalName, clientID, &messageError{kerr.MessageTooLarge, reason})
}

// Dropped implements server.RejectionWatcher.
func (h *Handlers) Dropped(remote net.Addr, principalName, clientID string, reason error) {
	if !isOwnClientID(clientID) {
		h.reportClosed(remote, principalName, clientID, refusal.Dropped{Reason: reason})
	}
}

func (h *Handlers) reportClosed(remote net.Addr, principalName, clientID string, err error) {
	e := refusal.Event{Kind: report.RefusedRequest, ClientID: clientID, Host: hostAddress(remote).String(), Err: err}
	if principalName != Anonymous.Name {
		e.User = principalName
	}
	h.Refusals.Note(e)
}

// Rejected implements server.RejectionWatcher.
func (h *Handlers) Rejected(remote net.Addr, why server.Rejection) {
	h.Refusals.Note(refusal.Event{Kind: report.RefusedConnection, Host: hostAddress(remote).String(), Err: refusal.Rejected{Why: why}})
}

// reportRefusedAcks reports the errors of acknowledgements, which a consumer sees only in a callback.
func (c *Context) reportRefusedAcks(group string, parts *shareParts) {
	for id, p := range parts.byID {
		if p.ackErr != nil && p.hadAcks {
			c.reportRefusal(refusal.Event{Kind: report.RefusedAcknowledgements, Topic: c.handlers.topicName(id.Topic), Group: group, Err: p.ackErr})
		}
	}
}

// topicLabel returns the name of a topic that a request gives by name or by ID, or "" for an unknown ID.
func (h *Handlers) topicLabel(name string, id [16]byte) string {
	if name != "" {
		return name
	}
	return h.topicName(id)
}
