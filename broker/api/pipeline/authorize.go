package pipeline

import (
	"cmp"
	"fmt"
	"iter"
	"net"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/security/audit"
	"sluice/broker/security/authz"
	"sluice/internal/auth/acl"
	"sluice/replication/metadata"
)

// Unrestricted reports whether ACLs do not apply to the request.
func (c *Context) Unrestricted() bool {
	return c.Authorizer() == nil || c.origin&ownOrigins != 0
}

// Authorize checks an operation that the client requested, and audits a denial.
func (c *Context) Authorize(op acl.Operation, t acl.ResourceType, name string) bool {
	return c.Unrestricted() || c.Authorizer().Authorize(c.Actor(), op.On(t, name)).Allowed
}

// May is authorize without auditing. It suits listings, and checks that have an alternative.
func (c *Context) May(op acl.Operation, t acl.ResourceType, name string) bool {
	return c.Unrestricted() || c.Authorizer().Decide(c.Subject(), op.On(t, name)).Allowed
}

func (c *Context) MayCluster(op acl.Operation) bool { return c.May(op, acl.Cluster, acl.ClusterName) }

// Require is authorize, returning Kafka's error for the resource type.
func (c *Context) Require(op acl.Operation, t acl.ResourceType, name string) error {
	switch {
	case c.Authorize(op, t, name):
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

func (c *Context) RequireCluster(op acl.Operation) error {
	return c.Require(op, acl.Cluster, acl.ClusterName)
}

func (c *Context) RequireTopics(op acl.Operation, topics iter.Seq[string]) error {
	for topic := range topics {
		if err := c.Require(op, acl.Topic, topic); err != nil {
			return err
		}
	}
	return nil
}

// RequireTopicID is require for a topic ID. It rejects an unknown ID, which could become known
// before the caller looks it up.
func (c *Context) RequireTopicID(op acl.Operation, id [16]byte) error {
	if c.Unrestricted() {
		return nil
	}
	if name := c.pipeline.TopicName(id); name != "" {
		return c.Require(op, acl.Topic, name)
	}
	return kerr.UnknownTopicID
}

// RequireTopic is require for APIs whose later versions name topics by ID.
func (c *Context) RequireTopic(op acl.Operation, name string, id [16]byte, byID bool) error {
	if byID {
		return c.RequireTopicID(op, id)
	}
	return c.Require(op, acl.Topic, name)
}

// RequireConfig is require for the resource that guards a set of configs.
func (c *Context) RequireConfig(op acl.Operation, r metadata.ConfigResource) *metadata.Error {
	var err error
	switch r.Type {
	case metadata.TopicResource:
		err = c.Require(op, acl.Topic, r.Name)
	case metadata.GroupResource:
		err = c.Require(op, acl.Group, r.Name)
	default:
		err = c.RequireCluster(op)
	}
	if err == nil {
		return nil
	}
	code, message := c.ErrorFor(err)
	return &metadata.Error{Code: code, Message: *message}
}

// OperationsOmitted is the value of an authorized-operations field that was not requested.
const OperationsOmitted int32 = -1 << 31

// Operations returns an authorized-operations field (KIP-430), with a bit per allowed operation.
func (c *Context) Operations(requested bool, t acl.ResourceType, name string) (bits int32) {
	if !requested {
		return OperationsOmitted
	}
	if t == acl.Cluster && !c.MayCluster(acl.Describe) {
		return 0
	}
	for _, op := range t.Operations() {
		if c.May(op, t, name) {
			bits |= 1 << op
		}
	}
	return bits
}

func (c *Context) Subject() acl.Subject {
	return acl.Subject{Principal: acl.Principal{Type: c.Principal.Type, Name: c.Principal.Name}, Host: hostAddress(c.RemoteAddr), Groups: c.Principal.Groups}
}

func (c *Context) Actor() audit.Actor {
	s := c.Subject()
	return audit.Actor{Principal: s.Principal, Groups: s.Groups, Host: s.Host, Listener: c.Listener, ClientID: c.ClientID, Request: c.row.Name}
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

// Authorizer returns the authorizer of the request, or nil.
func (c *Context) Authorizer() *authz.Authorizer {
	return cmp.Or(c.pipeline.Authorizer, c.forwardersAuthorizer)
}

// AuditChange records an administrative change that writes no metadata record.
func (c *Context) AuditChange(t acl.ResourceType, name, format string, args ...any) {
	if c.pipeline != nil && c.pipeline.Audit != nil {
		c.pipeline.Audit.Change(c.Actor(), t.String()+":"+name, fmt.Sprintf(format, args...))
	}
}
