package registry

// A serializer that is refused stops its producer or its connector, which may run where nobody looks. So the
// registry reports to the broker's refusals, which the log, the doctor and the metrics show.

import (
	"cmp"
	"net/http"
	"strconv"
	"strings"

	"sluice/addon/registry/catalog"
	"sluice/broker/api/refusal"
	"sluice/broker/web"
	"sluice/protocol/ext/report"
)

// report notes a refused registration, and any request that the ACLs deny. Other errors are answers, as that
// a subject lacks a schema is to a serializer that then registers it.
func (c *call) report(to *refusal.Log, err error) {
	if !c.registers && (err == nil || refusalOf(err).Code != catalog.Forbidden) {
		return
	}
	e := eventOf(report.RefusedSchema, c.request)
	e.Subject = c.scope()
	if user := c.actor.Principal.Name; user != "ANONYMOUS" {
		e.User = user
	}
	if err == nil {
		to.Accepted(e)
		return
	}
	e.Err = explain(refusalOf(err))
	to.Note(e)
}

// reportLogin leaves out a GET without credentials, which is a health check or a browser that asks for them next.
func (s *Server) reportLogin(r *http.Request, err error) {
	isProbe := r.Method != http.MethodPost && r.Header.Get("Authorization") == ""
	if refusalOf(err).Code != http.StatusUnauthorized || isProbe {
		return
	}
	e := eventOf(report.RefusedLogin, r)
	e.Err = refusal.Explained{
		Name: "error 401", Reason: "the client has no credentials that the schema registry accepts",
		Change: "give its serializer a login of the broker, as with basic.auth.credentials.source and basic.auth.user.info",
	}
	s.Refusals.Note(e)
}

func eventOf(kind report.RefusalKind, r *http.Request) refusal.Event {
	return refusal.Event{Kind: kind, ClientID: r.UserAgent(), Host: web.HostOf(r.RemoteAddr)}
}

func explain(refused *catalog.Error) refusal.Explained {
	e := refusal.Explained{
		Name: "error " + strconv.Itoa(int(refused.Code)), Reason: strings.TrimSuffix(cmp.Or(refused.Summary, refused.Message), "."),
		Change: cmp.Or(refused.Remedy, "correct the client's schema or the subject's settings, and restart the client"),
	}
	switch {
	case refused.Code == catalog.Forbidden:
		e.Change = "give the user that right with `sluice acl allow`"
	case refused.Code.Status() >= http.StatusInternalServerError:
		e.Change, e.Outage = "run `sluice topic describe _schemas`, and start the brokers of the missing replicas", true
	}
	return e
}
