package api

import (
	"net"
	"net/netip"

	"sluice/broker/internal/audit"
	"sluice/internal/acl"
)

// unrestricted reports whether ACLs do not apply to the request.
func (c *Context) unrestricted() bool {
	return c.handlers == nil || c.handlers.Authorizer == nil || c.origin == originInternal
}

// authorize checks an operation that the client requested, and audits a denial.
func (c *Context) authorize(op acl.Operation, t acl.ResourceType, name string) bool {
	return c.unrestricted() || c.handlers.Authorizer.Authorize(c.actor(), op.On(t, name)).Allowed
}

// may is authorize without auditing. It suits listings, and checks that have an alternative.
func (c *Context) may(op acl.Operation, t acl.ResourceType, name string) bool {
	return c.unrestricted() || c.handlers.Authorizer.Decide(c.subject(), op.On(t, name)).Allowed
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
