package pipeline

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/protocol/kafkaerr"
)

// An AccessRule states the rights that an API requires. The pipeline enforces check and screen.
// Where Kafka interleaves authorization with other errors, the handler calls Context.require,
// and TestHandlers_ConsultTheAuthorizer enforces that it does.
type AccessRule struct {
	doc    string
	public bool // served even before the ACLs are loaded
	// byHandler is set if the handler checks some of the rights.
	byHandler bool

	// check returns the error that denies the whole request, or nil.
	check func(*Context, kmsg.Request) error
	// refuse builds the response to a failed check. If nil, the row's failed does.
	refuse func(request kmsg.Request, code int16, message *string) kmsg.Response
	// screen removes the denied entries from a request. amend adds their errors to the response.
	screen func(*Context, kmsg.Request) (amend func(kmsg.Response))
}

var Public = AccessRule{doc: "none", public: true}

// InHandler leaves every check to the handler.
func InHandler(doc string) AccessRule { return AccessRule{doc: doc, byHandler: true} }

// ByOwnership is the rule of an API to which no ACL applies, because it acts on the caller's own things.
func ByOwnership(doc string) AccessRule { return AccessRule{doc: doc} }

func OnCluster(op acl.Operation) AccessRule {
	return AccessRule{doc: op.String() + " on the cluster", check: func(c *Context, _ kmsg.Request) error {
		if c.RequireCluster(op) == nil {
			return nil
		}
		return kafkaerr.New(kerr.ClusterAuthorizationFailed, fmt.Sprintf("Request %s needs %s permission.", c.row.Name, op))
	}}
}

func OnGroup[Q kmsg.Request](op acl.Operation, groupID func(Q) *string) AccessRule {
	return AccessRule{doc: op.String() + " on the group", check: func(c *Context, request kmsg.Request) error {
		id := groupID(request.(Q))
		if id == nil {
			return kerr.InvalidRequest
		}
		return c.Require(op, acl.Group, *id)
	}}
}

func Screened[Q kmsg.Request, R kmsg.Response](screen func(*Context, Q) func(R), doc string) AccessRule {
	return AccessRule{doc: doc, screen: func(c *Context, request kmsg.Request) func(kmsg.Response) {
		amend := screen(c, request.(Q))
		return func(response kmsg.Response) { amend(response.(R)) }
	}}
}

// And documents further rights, which the handler checks.
func (r AccessRule) And(doc string) AccessRule {
	r.doc += "; " + doc
	r.byHandler = true
	return r
}

func (r AccessRule) RefusedBy(refuse func(kmsg.Request, int16, *string) kmsg.Response) AccessRule {
	r.refuse = refuse
	return r
}

// access returns the row's rule on a kind of listener.
func (r *Row) access(kind ListenerKind) (rule AccessRule, declared bool) {
	rule = r.onBrokers
	if kind == ControllerListener {
		rule = r.onControllers
	}
	return rule, rule.doc != ""
}

// checkAccess is the stage that applies the API's access rule. It follows forwardToController, so
// the active controller authorizes forwarded requests against the latest ACLs.
func checkAccess(c *Context, in inbound) (Reply, bool) {
	if c.Unrestricted() {
		return Reply{}, false
	}
	switch rule, declared := c.row.access(c.pipeline.Kind); {
	case !declared:
		return Hangup("the API has no access rule"), true
	case rule.public:
	case !c.pipeline.Authorizer.Loaded() && !c.admittedEarly():
		return Hangup("the ACLs are not loaded yet"), true // clients would not retry a denial
	case rule.screen != nil:
		c.amend = rule.screen(c, in.request)
	case rule.check != nil:
		if err := rule.check(c, in.request); err != nil {
			return Respond(rule.denial(c, in.request, err)), true
		}
	}
	return Reply{}, false
}

// admittedEarly reports whether a request may be served before the ACLs are loaded. At that time
// any check passes exactly for super users.
func (c *Context) admittedEarly() bool {
	return c.pipeline.Config().StartsEarly(c.Listener) && c.RequireCluster(acl.ClusterAction) == nil
}

func (r AccessRule) denial(c *Context, request kmsg.Request, err error) kmsg.Response {
	refuse := r.refuse
	if refuse == nil {
		refuse = c.row.failed
	}
	return refuse(request, c.Code(err), kafkaerr.Message(err))
}

// reportScreened adds the entries that checkAccess removed from the request to its response.
func reportScreened(c *Context, reply Reply, _ replyPath) Reply {
	if c.amend != nil && reply.kind == replyRespond {
		c.amend(reply.response)
	}
	return reply
}

// AccessDoc describes the rights that the API requires.
func (r *Row) AccessDoc() string {
	broker, _ := r.access(BrokerListener)
	if controller, _ := r.access(ControllerListener); controller.doc != broker.doc {
		return broker.doc + ". On controllers: " + controller.doc
	}
	return broker.doc
}
