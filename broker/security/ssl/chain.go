package ssl

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// A chain is a leaf certificate, followed by the issuers that the node sends with it.
type chain []*x509.Certificate

func chainOf(pair tls.Certificate) chain {
	parsed := make(chain, len(pair.Certificate))
	for i, der := range pair.Certificate {
		parsed[i], _ = x509.ParseCertificate(der) // validated by Load
	}
	return parsed
}

// issuers returns the chain's issuers with a subject.
func (c chain) issuers(subject []byte) []*x509.Certificate {
	return slices.DeleteFunc(slices.Clone(c[1:]), func(one *x509.Certificate) bool { return !bytes.Equal(one.RawSubject, subject) })
}

// lapsed reports whether the chain has issuers with a subject, and none of them is valid now.
func (c chain) lapsed(subject []byte) bool {
	copies := c.issuers(subject)
	return len(copies) > 0 && !slices.ContainsFunc(copies, validNow)
}

// validNow reports whether the leaf is valid now, and its issuer too if the chain has that.
func (c chain) validNow() bool { return validNow(c[0]) && !c.lapsed(c[0].RawIssuer) }

func validNow(c *x509.Certificate) bool {
	now := time.Now()
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}

// checkKeepsChain returns an error if clients that accept old would reject c because its leaf's
// issuer is not valid now. It ignores the other issuers: a chain that works can carry an expired one,
// such as a cross-signed root or a leftover.
func (c *Context) checkKeepsChain(old *Context) error {
	const usage = x509.ExtKeyUsageServerAuth
	current, next := old.usable(usage), c.usable(usage)
	if len(current) == 0 || len(next) == 0 { // checkAsServer judges the leaves
		return nil
	}
	was, is := chainOf(current[0]), chainOf(next[0])
	if was.lapsed(was[0].RawIssuer) { // the old chain is no better
		return nil
	}
	if c.verifyChain(is, usage) == nil { // a path avoids every lapsed issuer
		return nil
	}
	signer := is[0].RawIssuer
	for _, issuer := range is.issuers(signer) {
		if is.lapsed(signer) && isNeeded(issuer, was) {
			return fmt.Errorf("the intermediate certificate of %s is not valid now: its validity is from %s to %s", issuer.Subject, issuer.NotBefore, issuer.NotAfter)
		}
	}
	return nil
}

// isNeeded reports whether clients depend on the node for a leaf's issuer. Their trust stores are
// unknown, so it goes by a chain that they accept.
func isNeeded(issuer *x509.Certificate, accepted chain) bool {
	if bytes.Equal(issuer.RawSubject, issuer.RawIssuer) { // clients have their own copy of a root
		return false
	}
	if !bytes.Equal(issuer.RawSubject, accepted[0].RawIssuer) {
		return true
	}
	// It may be a cross-signed root, unless it takes the place of a valid copy.
	return slices.ContainsFunc(accepted.issuers(issuer.RawSubject), func(old *x509.Certificate) bool {
		return validNow(old) && bytes.Equal(old.RawIssuer, issuer.RawIssuer)
	})
}
