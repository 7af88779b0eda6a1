package control

import (
	"context"
	"net/http"
	"net/netip"
	"time"
)

// AnonymousUser is the user of a caller that has not logged in.
const AnonymousUser = "ANONYMOUS"

// Caller is the principal behind an admin request.
type Caller struct {
	User               string
	TokenAuthenticated bool // by a delegation token
	Addr               netip.Addr
	Unrestricted       bool // sluice.admin.unrestricted exempts the caller from ACLs
}

type callerKey struct{}

// CallerOf returns the caller of a request that has passed the Guard, or else an anonymous one.
func CallerOf(ctx context.Context) Caller {
	if caller, ok := ctx.Value(callerKey{}).(Caller); ok {
		return caller
	}
	return Caller{User: AnonymousUser, Addr: netip.IPv4Unspecified()}
}

// serve runs a handler as the caller. The request's context ends when the login does.
func (l login) serve(caller Caller, next http.Handler, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(context.WithValue(r.Context(), callerKey{}, caller))
	defer cancel()
	if l.session != nil {
		defer context.AfterFunc(l.session, cancel)()
	} else if l.Lifetime > 0 {
		defer time.AfterFunc(l.Lifetime, cancel).Stop()
	}
	next.ServeHTTP(w, r.WithContext(ctx))
}

// remoteAddr returns the caller's IP address, or 0.0.0.0 on an in-memory network.
func remoteAddr(r *http.Request) netip.Addr {
	if at, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		return at.Addr().Unmap().WithZone("")
	}
	return netip.IPv4Unspecified()
}
