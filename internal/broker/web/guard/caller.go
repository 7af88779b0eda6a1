package guard

import (
	"context"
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
