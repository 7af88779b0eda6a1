package guard

import (
	"context"
	"net/http"
	"net/netip"

	"sluice/broker/config"
	"sluice/internal/auth/acl"
)

// AnonymousUser is the user of a caller that has not logged in.
const AnonymousUser = "ANONYMOUS"

// Caller is the principal behind an admin request.
type Caller struct {
	User               string
	Groups             *acl.Groups // of an OAuth token
	TokenAuthenticated bool        // by a delegation token
	Addr               netip.Addr
	Unrestricted       bool // sluice.admin.unrestricted, or AsOwner, exempts the caller from ACLs
}

type (
	callerKey struct{}
	ownerKey  struct{}
)

// AsOwner serves requests that have proved to come from the process that started the broker. A Guard
// treats them as sluice.admin.unrestricted makes it treat all.
func AsOwner(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), ownerKey{}, true)))
	})
}

func isUnrestricted(c *config.Broker, r *http.Request) bool {
	return c.AdminUnrestricted || r.Context().Value(ownerKey{}) != nil
}

// CallerOf returns the caller of a request that has passed the Guard, or else an anonymous one.
func CallerOf(ctx context.Context) Caller {
	if caller, ok := ctx.Value(callerKey{}).(Caller); ok {
		return caller
	}
	return Caller{User: AnonymousUser, Addr: netip.IPv4Unspecified()}
}
