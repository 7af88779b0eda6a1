package api

import (
	"cmp"
	"iter"
	"net"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/auth/acl"
	"sluice/internal/broker/security/audit"
	"sluice/internal/broker/security/authz"
	"sluice/replication/metadata"
)

// unrestricted reports whether ACLs do not apply to the request.
func (c *Context) unrestricted() bool {
	return c.authorizer() == nil || c.origin&ownOrigins != 0
}

// authorize checks an operation that the client requested, and audits a denial.
func (c *Context) authorize(op acl.Operation, t acl.ResourceType, name string) bool {
	return c.unrestricted() || c.authorizer().Authorize(c.actor(), op.On(t, name)).Allowed
}

// may is authorize without auditing. It suits listings, and checks that have an alternative.
func (c *Context) may(op acl.Operation, t acl.ResourceType, name string) bool {
	return c.unrestricted() || c.authorizer().Decide(c.subject(), op.On(t, name)).Allowed
}

func (c *Context) mayCluster(op acl.Operation) bool { return c.may(op, acl.Cluster, acl.ClusterName) }

// require is authorize, returning Kafka's error for the resource type.
func (c *Context) require(op acl.Operation, t acl.ResourceType, name string) error {
	switch {
	case c.authorize(op, t, name):
		return nil
	case t == acl.Topic:
		return kerr.TopicAuthorizationFailed
	case t == acl.Group:
		return kerr.GroupAuthorizationFailed
	case t == acl.TransactionalID:
		return kerr.TransactionalIDAuthorizationFailed
	}
	return kerr.ClusterAuthorizationFailed
}

func (c *Context) requireCluster(op acl.Operation) error {
	return c.require(op, acl.Cluster, acl.ClusterName)
}

func (c *Context) requireTopics(op acl.Operation, topics iter.Seq[string]) error {
	for topic := range topics {
		if err := c.require(op, acl.Topic, topic); err != nil {
			return err
		}
	}
	return nil
}

// requireTopicID is require for a topic ID. It rejects an unknown ID, which could become known
// before the caller looks it up.
func (c *Context) requireTopicID(op acl.Operation, id [16]byte) error {
	if c.unrestricted() {
		return nil
	}
	if name := c.handlers.topicName(id); name != "" {
		return c.require(op, acl.Topic, name)
	}
	return kerr.UnknownTopicID
}

// requireTopic is require for APIs whose later versions name topics by ID.
func (c *Context) requireTopic(op acl.Operation, name string, id [16]byte, byID bool) error {
	if byID {
		return c.requireTopicID(op, id)
	}
	return c.require(op, acl.Topic, name)
}

// requireConfig is require for the resource that guards a set of configs.
func (c *Context) requireConfig(op acl.Operation, r metadata.ConfigResource) *metadata.Error {
	var err error
	switch r.Type {
	case metadata.TopicResource:
		err = c.require(op, acl.Topic, r.Name)
	case metadata.GroupResource:
		err = c.require(op, acl.Group, r.Name)
	default:
		err = c.requireCluster(op)
	}
	if err == nil {
		return nil
	}
	code, message := c.errorFor(err)
	return &metadata.Error{Code: code, Message: *message}
}

// operationsOmitted is the value of an authorized-operations field that was not requested.
const operationsOmitted int32 = -1 << 31

// operations returns an authorized-operations field (KIP-430), with a bit per allowed operation.
func (c *Context) operations(requested bool, t acl.ResourceType, name string) (bits int32) {
	if !requested {
		return operationsOmitted
	}
	if t == acl.Cluster && !c.mayCluster(acl.Describe) {
		return 0
	}
	for _, op := range t.Operations() {
		if c.may(op, t, name) {
			bits |= 1 << op
		}
	}
	return bits
}

func (c *Context) subject() acl.Subject {
	return acl.Subject{Principal: acl.Principal{Type: c.Principal.Type, Name: c.Principal.Name}, Host: hostAddress(c.RemoteAddr)}
}

func (c *Context) actor() audit.Actor {
	s := c.subject()
	return audit.Actor{Principal: s.Principal, Host: s.Host, Listener: c.Listener, ClientID: c.ClientID, Request: c.row.name}
}

// hostAddress returns the IP address of a, or 0.0.0.0 if it has none.
func hostAddress(a net.Addr) netip.Addr {
	var at netip.AddrPort
	if tcp, ok := a.(*net.TCPAddr); ok {
		at = tcp.AddrPort()
	} else if a != nil {
		at, _ = netip.ParseAddrPort(a.String())
	}
	if !at.IsValid() {
		return netip.IPv4Unspecified()
	}
	return at.Addr().Unmap()
}

// authorizer returns the authorizer of the request, or nil.
func (c *Context) authorizer() *authz.Authorizer {
	return cmp.Or(c.handlers.Authorizer, c.forwardersAuthorizer)
}
