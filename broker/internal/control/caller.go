package control

import (
	"context"
	"net/http"
	"net/netip"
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

// AsCaller is Require for a route that authorizes each resource itself, as CallerOf its request.
func (g Guard) AsCaller(access Access, next http.Handler) http.Handler {
	return g.Require(access, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller := Caller{User: AnonymousUser, Addr: remoteAddr(r), Unrestricted: g.Config().AdminUnrestricted}
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, caller)))
	}))
}

// remoteAddr returns the caller's IP address, or 0.0.0.0 on an in-memory network.
func remoteAddr(r *http.Request) netip.Addr {
	if at, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		return at.Addr().Unmap().WithZone("")
	}
	return netip.IPv4Unspecified()
}
