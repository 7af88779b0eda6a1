package sqs

import (
	"context"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"time"

	"sluice/addon/sqs/attribute"
	"sluice/addon/sqs/sqswire"
	"sluice/broker/peer/localclient"
	"sluice/broker/security/audit"
	"sluice/broker/security/authn"
	"sluice/broker/web"
	"sluice/broker/web/login"
	"sluice/internal/auth/acl"
)

const (
	anonymous     = "ANONYMOUS"
	defaultRegion = "us-east-1"
)

var regionName = regexp.MustCompile(`^[\w-]{1,64}$`)

// call is an admitted request, or a move task. It is immutable once an action has it.
type call struct {
	*Server
	ctx   context.Context
	user  localclient.User
	actor audit.Actor
	// The caller's own names for this endpoint, which responses repeat. Neither selects a queue.
	origin, region string
	trace          string // the request's X-Ray header, which its messages carry

	response *charge // for the messages that it returns; nil for a move task
}

// admit authenticates a request as the endpoint's Kafka listener would a client.
func (s *Server) admit(ctx context.Context, r *http.Request, body []byte) (*call, error) {
	signature, malformed := sqswire.ParseAuthorization(r.Header.Get("Authorization"))
	var found login.Login
	var err error
	switch {
	case !s.logins.Listener().SecurityProtocol.UsesSASL():
		found, err = s.identifyWithoutSASL(r)
	case r.Header.Get("Authorization") == "":
		err = sqswire.MissingSignature.Errorf("The request must be signed with Signature Version 4.")
	case malformed != nil:
		err = sqswire.IncompleteSignature.Errorf("The signature is incomplete: %v.", malformed)
	default:
		found, err = s.checkSignature(ctx, r, signature, body)
	}
	if err != nil {
		return nil, err
	}
	c := &call{Server: s, ctx: ctx, origin: "http://" + r.Host, region: defaultRegion, trace: r.Header.Get("X-Amzn-Trace-Id")}
	c.user = localclient.User{Name: found.User, TokenAuthenticated: found.TokenAuthenticated, Addr: web.PeerAddr(r)}
	c.actor = s.logins.Actor(r, found.User, nil) // the endpoint takes no OAuth token, so nobody has groups
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		c.origin = "https://" + r.Host
	}
	if regionName.MatchString(signature.Region) {
		c.region = signature.Region
	}
	return c, nil
}

func (s *Server) checkSignature(ctx context.Context, r *http.Request, signature sqswire.Authorization, body []byte) (login.Login, error) {
	if err := signature.CheckTime(r, time.UnixMilli(s.Clock.NowMs())); err != nil {
		return login.Login{}, sqswire.RequestExpired.Errorf("Signature expired: %v.", err)
	}
	check := func() (login.Login, error) {
		return s.logins.CheckSignature(r, signature.KeyID, signature.Verifier(r, body))
	}
	found, err := check()
	if errors.Is(err, authn.ErrTokenEnded) { // or it is so new that this node has yet to learn of it
		if s.CatchUp(ctx) != nil {
			return found, sqswire.Unavailable.Errorf("This node cannot reach the controller, so it cannot tell whether the access key is valid.")
		}
		if s.Image().DelegationToken(signature.KeyID) != nil {
			found, err = check()
		}
	}
	switch {
	case errors.Is(err, authn.ErrTokenEnded):
		return found, sqswire.ExpiredToken.Errorf("The access key has expired or has been revoked. `sluice access-key create` makes one that does not expire.")
	case errors.Is(err, login.ErrInvalid):
		return found, sqswire.SignatureDoesNotMatch.Errorf("The signature does not match. Use a key from `sluice access-key create`, or the name and password of a PLAIN user.")
	case found.TokenAuthenticated:
		s.Expiring.note(s.Image(), signature.KeyID)
	}
	return found, denial(err)
}

// identifyWithoutSASL ignores any signature, since there is no account to check it against.
func (s *Server) identifyWithoutSASL(r *http.Request) (login.Login, error) {
	// A web page could otherwise use its visitor's network position or client certificate.
	// Over plain HTTP, only the user agent gives away the GET of an image or a link.
	if web.FromBrowser(r) || r.Method == http.MethodGet && strings.HasPrefix(r.UserAgent(), "Mozilla/") {
		return login.Login{}, sqswire.AccessDenied.Errorf("A web page may use this endpoint only if it requires signatures.")
	}
	found, err := s.logins.Identify(r)
	if err != nil || found.User != "" {
		return found, denial(err)
	}
	if !s.logins.AdmitsAnonymous(s.Config().SQSListenerName() != "") {
		return found, sqswire.AccessDenied.Errorf("The broker requires https:// and a client certificate.")
	}
	found.User = anonymous
	return found, nil
}

// denial converts an error of package login, which may be nil.
func denial(err error) error {
	if err == nil {
		return nil
	}
	return sqswire.AccessDenied.Errorf("Access denied: %v.", err)
}

// may reports whether the caller's ACLs allow an action, without auditing a denial.
func (c *call) may(action acl.Action) bool {
	return c.Authorizer.Decide(c.actor.Subject(), action).Allowed
}

// require checks the caller's right to an operation on a queue's group.
func (c *call) require(op acl.Operation, queue string) error {
	if c.Authorizer.Authorize(c.actor, op.On(acl.Group, queue)).Allowed {
		return nil
	}
	return c.lacks(op, "group", queue)
}

func (c *call) lacks(op acl.Operation, kind, name string) error {
	return sqswire.AccessDenied.Errorf("%s lacks the %s permission on %s %s.", c.actor.Principal, op, kind, name)
}

// requireSight is maySee with an audited denial.
func (c *call) requireSight(queue string) error {
	if c.maySee(queue) || c.require(acl.Describe, queue) == nil {
		return nil
	}
	return sqswire.AccessDenied.Errorf("%s has no permission on topic %s or group %[2]s.", c.actor.Principal, queue)
}

// maySee reports whether the caller may know that a queue exists. A sender has rights only on its topic.
func (c *call) maySee(queue string) bool {
	return c.may(acl.Describe.On(acl.Group, queue)) || c.may(acl.Describe.On(acl.Topic, queue))
}

// senderID is the SenderId of the caller's messages, or "" for the default.
func (c *call) senderID() string {
	if c.user.Name == anonymous {
		return ""
	}
	return c.user.Name
}

func (c *call) arn(queue string) string { return attribute.ARN(c.region, queue) }

// within returns the call with another context.
func (c *call) within(ctx context.Context) *call {
	other := *c
	other.ctx = ctx
	return &other
}
