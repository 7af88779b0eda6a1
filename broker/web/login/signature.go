package login

import (
	"net/http"

	"sluice/broker/security/authn"
)

// bySignature is the mechanism of a signed request, as the audit log names it.
const bySignature = "SigV4"

// CheckSignature authenticates a signed request; see authn.Authenticator.CheckSignature.
func (c *Checker) CheckSignature(r *http.Request, name string, signedWith func(secret string) bool) (Login, error) {
	return c.check(r, bySignature, func(a *authn.Authenticator) (authn.Login, error) {
		return a.CheckSignature(c.options.Listener.Name, name, signedWith)
	})
}
