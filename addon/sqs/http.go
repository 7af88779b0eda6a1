package sqs

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"time"

	"go.uber.org/zap"

	"sluice/addon/sqs/sqswire"
	"sluice/broker/web"
	"sluice/internal/memory"
)

const (
	requestIDHeader = "X-Amzn-Requestid"

	// maxBodyBytes leaves room for a largest message in which every character is escaped.
	maxBodyBytes = 8 << 20
	// requestTimeout covers the longest poll and a leader change, and is below the SDKs' 60 seconds.
	requestTimeout = 45 * time.Second
)

// An action decodes its input, and returns its output.
type action func(c *call, decode func(in any) error) (any, error)

// actions is the only list of the API's actions.
var actions = map[string]action{
	"CreateQueue":                  serve((*call).createQueue),
	"DeleteQueue":                  serve((*call).deleteQueue),
	"PurgeQueue":                   serve((*call).purgeQueue),
	"GetQueueUrl":                  serve((*call).getQueueURL),
	"ListQueues":                   serve((*call).listQueues),
	"ListDeadLetterSourceQueues":   serve((*call).listDeadLetterSourceQueues),
	"GetQueueAttributes":           serve((*call).getQueueAttributes),
	"SetQueueAttributes":           serve((*call).setQueueAttributes),
	"TagQueue":                     serve((*call).tagQueue),
	"UntagQueue":                   serve((*call).untagQueue),
	"ListQueueTags":                serve((*call).listQueueTags),
	"SendMessage":                  serve((*call).sendMessage),
	"SendMessageBatch":             serve((*call).sendMessageBatch),
	"ReceiveMessage":               serve((*call).receiveMessage),
	"DeleteMessage":                serve((*call).deleteMessage),
	"DeleteMessageBatch":           serve((*call).deleteMessageBatch),
	"ChangeMessageVisibility":      serve((*call).changeMessageVisibility),
	"ChangeMessageVisibilityBatch": serve((*call).changeMessageVisibilityBatch),
	"StartMessageMoveTask":         serve((*call).startMessageMoveTask),
	"CancelMessageMoveTask":        serve((*call).cancelMessageMoveTask),
	"ListMessageMoveTasks":         serve((*call).listMessageMoveTasks),
	"AddPermission":                refusePermissions,
	"RemovePermission":             refusePermissions,
}

// none is the output of an action that has none.
type none struct{}

func serve[In, Out any](handle func(*call, *In) (Out, error)) action {
	return func(c *call, decode func(any) error) (any, error) {
		var in In
		if err := decode(&in); err != nil {
			return nil, err
		}
		return handle(c, &in)
	}
}

func refusePermissions(*call, func(any) error) (any, error) {
	return nil, sqswire.UnsupportedOperation.Errorf("Sluice has no IAM permissions. Grant access with Kafka ACLs: sluice acl --help.")
}

// A protocol is one request's way to name an action, and to carry its input and its result.
type protocol interface {
	// read returns the body, and prepares action and decode.
	read(r *http.Request, from io.Reader) ([]byte, error)
	action() string
	decode(in any) error
	respond(w http.ResponseWriter, out any)
	fail(w http.ResponseWriter, e *sqswire.Error)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.awaitSetup(r.Context())
	w.Header().Set(requestIDHeader, rand.Text())
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if s.serveHealth(w, r) {
		return
	}
	var p protocol = new(queryProtocol)
	if r.Method == http.MethodPost && r.Header.Get(targetHeader) != "" {
		p = new(jsonProtocol)
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	pool := s.Memory.Pool(memory.HTTP)
	body := &web.MeteredBody{From: r.Body, Pool: pool.For(web.HostOf(r.RemoteAddr)), Busy: errBusy}
	defer body.Release()
	response := &charge{budget: &s.responses, pool: pool}
	defer response.set(0)
	out, err := s.handle(ctx, r, p, body, response)
	if err != nil {
		s.Log.Debug("SQS request failed", zap.String("action", p.action()), zap.Error(err))
		p.fail(w, sqswire.ErrorFrom(err))
		return
	}
	p.respond(w, out)
}

// awaitSetup delays a request, and so a health check, until the declared queues exist.
func (s *Server) awaitSetup(ctx context.Context) {
	if s.SetupDone == nil {
		return
	}
	select {
	case <-s.SetupDone:
	case <-s.stopping.Done():
	case <-ctx.Done():
	}
}

func (s *Server) handle(ctx context.Context, r *http.Request, p protocol, from io.Reader, response *charge) (any, error) {
	body, err := p.read(r, from)
	if _, worded := errors.AsType[*sqswire.Error](err); err != nil && !worded {
		err = sqswire.Unavailable.Errorf("The request's body did not arrive whole and in time.")
	}
	if err != nil {
		return nil, err
	}
	act := actions[p.action()]
	if act == nil {
		return nil, sqswire.InvalidAction.Errorf("The action %s is not valid for this endpoint.", p.action())
	}
	c, err := s.admit(ctx, r, body)
	if err != nil {
		return nil, err
	}
	c.actor.Request = p.action()
	c.response = response
	return act(c, p.decode)
}
