package sqs

import (
	"fmt"
	"io"
	"net/http"
	"regexp"

	"sluice/addon/sqs/sqswire"
)

// queryProtocol is the older protocol: a form in the body or the URL, and XML back. read sets its fields.
type queryProtocol struct {
	form sqswire.Form
	path string // a queue's URL may stand for the parameter QueueUrl
}

// queuePath is the path of a queue's URL. Any other path stands for the service.
var queuePath = regexp.MustCompile(`^/\d{12}/[^/]+$`)

func (p *queryProtocol) read(r *http.Request, from io.Reader) ([]byte, error) {
	if r.Method != http.MethodPost && r.Method != http.MethodGet {
		return nil, sqswire.UnsupportedOperation.Errorf("The method must be POST or GET.")
	}
	body, err := io.ReadAll(io.LimitReader(from, maxBodyBytes+1))
	if err != nil {
		return nil, err
	}
	if len(body) > maxBodyBytes {
		return nil, sqswire.RequestTooLarge.Errorf("The request is too large: it has more than %d bytes.", maxBodyBytes)
	}
	p.path = r.URL.EscapedPath()
	p.form, err = sqswire.ParseForm(r.URL.RawQuery + "&" + string(body))
	if action := p.action(); err == nil && queuePath.MatchString(p.path) && (action == "CreateQueue" || action == "ListQueues") {
		err = sqswire.InvalidAction.Errorf("The action %s is not valid for this endpoint.", action)
	}
	return body, err
}

func (p *queryProtocol) action() string { return p.form.Action }

func (p *queryProtocol) decode(in any) error {
	err := p.form.Decode(in)
	if t, namesQueue := in.(interface{ orAt(path string) }); namesQueue {
		t.orAt(p.path)
	}
	return err
}

func (p *queryProtocol) respond(w http.ResponseWriter, out any) {
	w.Header().Set("Content-Type", "text/xml")
	_, _ = w.Write(sqswire.ResponseXML(p.action(), w.Header().Get(requestIDHeader), out)) // fails only if the client has gone
}

func (p *queryProtocol) fail(w http.ResponseWriter, e *sqswire.Error) {
	w.Header().Set("Content-Type", "text/xml")
	if e.Kind == sqswire.MissingAction && queuePath.MatchString(p.path) {
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprint(w, "<UnknownOperationException/>")
		return
	}
	w.WriteHeader(e.Status)
	_, _ = w.Write(e.XML(w.Header().Get(requestIDHeader))) // fails only if the client has gone
}
