package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/internal/contract/kafkaerr"
	"sluice/replication/metadata"
)

// An accessRule states the rights that an API requires. The pipeline enforces check and screen.
// Where Kafka interleaves authorization with other errors, the handler calls Context.require,
// and TestHandlers_ConsultTheAuthorizer enforces that it does.
type accessRule struct {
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

var public = accessRule{doc: "none", public: true}

// inHandler leaves every check to the handler.
func inHandler(doc string) accessRule { return accessRule{doc: doc, byHandler: true} }

// byOwnership is the rule of an API to which no ACL applies, because it acts on the caller's own things.
func byOwnership(doc string) accessRule { return accessRule{doc: doc} }

func onCluster(op acl.Operation) accessRule {
	return accessRule{doc: op.String() + " on the cluster", check: func(c *Context, _ kmsg.Request) error {
		if c.requireCluster(op) == nil {
			return nil
		}
		return kafkaerr.New(kerr.ClusterAuthorizationFailed, fmt.Sprintf("Request %s needs %s permission.", c.row.name, op))
	}}
}

func onGroup[Q kmsg.Request](op acl.Operation, groupID func(Q) *string) accessRule {
	return accessRule{doc: op.String() + " on the group", check: func(c *Context, request kmsg.Request) error {
		id := groupID(request.(Q))
		if id == nil {
			return kerr.InvalidRequest
		}
		return c.require(op, acl.Group, *id)
	}}
}

func screened[Q kmsg.Request, R kmsg.Response](screen func(*Context, Q) func(R), doc string) accessRule {
	return accessRule{doc: doc, screen: func(c *Context, request kmsg.Request) func(kmsg.Response) {
		amend := screen(c, request.(Q))
		return func(response kmsg.Response) { amend(response.(R)) }
	}}
}

// and documents further rights, which the handler checks.
func (r accessRule) and(doc string) accessRule {
	r.doc += "; " + doc
	r.byHandler = true
	return r
}

func (r accessRule) refusedBy(refuse func(kmsg.Request, int16, *string) kmsg.Response) accessRule {
	r.refuse = refuse
	return r
}

// codeOnly and defaultMessage refuse the APIs for which Kafka does not name the missing operation.
func codeOnly(request kmsg.Request, code int16, _ *string) kmsg.Response {
	return failed(request, code, nil)
}

func defaultMessage(request kmsg.Request, code int16, _ *string) kmsg.Response {
	return failed(request, code, new(metadata.ErrorText(kerr.TypedErrorForCode(code))))
}

// access returns the row's rule on a kind of listener.
func (r *row) access(kind ListenerKind) (rule accessRule, declared bool) {
	if kind == ControllerListener {
		if own, ok := controllerAccessRules[kmsg.Key(r.key)]; ok {
			return own, true
		}
	}
	rule, declared = accessRules[kmsg.Key(r.key)]
	return rule, declared
}

// checkAccess is the stage that applies the API's access rule. It follows forwardToController, so
// the active controller authorizes forwarded requests against the latest ACLs.
func checkAccess(c *Context, in inbound) (Reply, bool) {
	if c.unrestricted() {
		return Reply{}, false
	}
	switch rule, declared := c.row.access(c.handlers.Kind); {
	case !declared:
		return Hangup("the API has no access rule"), true
	case rule.public:
	case !c.handlers.Authorizer.Loaded() && !c.admittedEarly():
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
	return c.handlers.Config().StartsEarly(c.Listener) && c.requireCluster(acl.ClusterAction) == nil
}

func (r accessRule) denial(c *Context, request kmsg.Request, err error) kmsg.Response {
	refuse := r.refuse
	if refuse == nil {
		refuse = c.row.failed
	}
	return refuse(request, c.code(err), kafkaerr.Message(err))
}

// reportScreened adds the entries that checkAccess removed from the request to its response.
func reportScreened(c *Context, reply Reply, _ replyPath) Reply {
	if c.amend != nil && reply.kind == replyRespond {
		c.amend(reply.response)
	}
	return reply
}
