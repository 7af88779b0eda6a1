package pipeline

// The handlers report here the errors that a client could miss; see package refusal.

import (
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/api/refusal"
	"sluice/broker/server"
	"sluice/protocol/ext/report"
	"sluice/protocol/frame"
)

// ReportRefusal completes e with the client's identity. The brokers' own services handle their errors,
// and the console shows them to its user.
func (c *Context) ReportRefusal(e refusal.Event) {
	if c.origin != originNetwork {
		return
	}
	c.reported.Store(true)
	e.ClientID, e.Host = c.ClientID, hostAddress(c.RemoteAddr).String()
	if c.Principal != Anonymous {
		e.User = c.Principal.Name
	}
	c.pipeline.Refusals.Note(e)
}

// IsOwnClient reports whether the client claims to be a command of Sluice, which shows its errors, or a
// node, which reports them among its contacts.
func (c *Context) IsOwnClient() bool { return isOwnClientID(c.ClientID) }

func isOwnClientID(id string) bool {
	return id == "sluice" || strings.HasPrefix(id, "sluice-") || peerClientID.MatchString(id)
}

// longPause is the clients' default request timeout. A shorter pause is a quota's ordinary effect.
const longPause = 30 * time.Second

// reportLongPause reports a producer that its quota pauses for so long that it may drop its records.
func (c *Context) reportLongPause(pause time.Duration) {
	if pause >= longPause {
		reason := fmt.Sprintf("its quota has paused the producer for %v, in which its records may time out", pause.Round(time.Second))
		c.ReportRefusal(refusal.Event{Kind: report.RefusedRecords, Err: &WordedError{kerr.ThrottlingQuotaExceeded, reason}})
	}
}

// reportUnreadable reports a request that is malformed or of an unsupported version. Its client sees
// only that the connection closes.
func (c *Context) reportUnreadable(reason string) {
	c.ReportRefusal(refusal.Event{Kind: report.RefusedRequest, Err: &WordedError{kerr.InvalidRequest, reason}})
}

// reportHangup reports a close that nothing else has explained, and returns its reason. The client
// reconnects and repeats its request, so that the close counts only if it persists.
func (c *Context) reportHangup(r Reply) (reason string) {
	reason = c.hangupReason(r)
	if c.Err() != nil { // already closed, as by a consumer that exits while its fetch waits
		return reason
	}
	if !c.reported.Load() && c.injection == nil && !c.IsOwnClient() {
		c.ReportRefusal(refusal.Event{Kind: report.RefusedRequest, Err: &WordedError{kerr.NetworkException, reason}})
	}
	return reason
}

// ReportRefusedLogin reports a failed login, which librdkafka retries until its records time out.
func (c *Context) ReportRefusedLogin(err *kerr.Error) {
	if !c.IsOwnClient() {
		c.ReportRefusal(refusal.Event{Kind: report.RefusedLogin, Err: err})
	}
}

// Oversize implements server.OversizeWatcher.
func (h *Pipeline) Oversize(conn *server.Conn, principalName, clientID string, refused *frame.BadLength) {
	reason := fmt.Sprintf("a request has %d bytes, and the limit is %d", refused.Length, refused.Max)
	h.reportClosed(conn.RemoteAddr(), principalName, clientID, &WordedError{kerr.MessageTooLarge, reason})
}

// Dropped implements server.RejectionWatcher.
func (h *Pipeline) Dropped(remote net.Addr, principalName, clientID string, reason error) {
	if !isOwnClientID(clientID) {
		h.reportClosed(remote, principalName, clientID, refusal.Dropped{Reason: reason})
	}
}

func (h *Pipeline) reportClosed(remote net.Addr, principalName, clientID string, err error) {
	e := refusal.Event{Kind: report.RefusedRequest, ClientID: clientID, Host: hostAddress(remote).String(), Err: err}
	if principalName != Anonymous.Name {
		e.User = principalName
	}
	h.Refusals.Note(e)
}

// Rejected implements server.RejectionWatcher.
func (h *Pipeline) Rejected(remote net.Addr, why server.Rejection) {
	h.Refusals.Note(refusal.Event{Kind: report.RefusedConnection, Host: hostAddress(remote).String(), Err: refusal.Rejected{Why: why}})
}

// WordedError pairs an error with Kafka's message for it.
type WordedError struct {
	err     error
	message string
}

// Worded returns err with a message for the client.
func Worded(err error, message string) error { return &WordedError{err, message} }

func (w *WordedError) Error() string { return w.message }

func (w *WordedError) Unwrap() error { return w.err }

// Wording implements refusal.Worded.
func (w *WordedError) Wording() string { return w.message }
