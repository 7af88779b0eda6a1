package ssl

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"
)

// Certificate describes a certificate of a key store or a trust store.
type Certificate struct {
	Subject             string
	NotBefore, NotAfter time.Time
	Trusted             bool // it is in the trust store
	// Needed means that the node's own chain depends on it.
	Needed bool
}

// Certificates lists both stores. It leaves out a certificate that has been renewed: its store has
// one with the same subject that lasts longer. The node's own certificate stays listed while it is valid,
// because the node may present it. The system's authorities are not listed.
func (c *Context) Certificates() (all []Certificate) {
	var own []*x509.Certificate
	for _, one := range c.withoutSuperseded() {
		own = append(own, chainOf(one)...)
	}
	renewedIn := func(store []*x509.Certificate, old *x509.Certificate) bool {
		return slices.ContainsFunc(store, func(other *x509.Certificate) bool {
			return bytes.Equal(other.RawSubject, old.RawSubject) && other.NotAfter.After(old.NotAfter)
		})
	}
	for _, one := range own {
		isLeaf := slices.ContainsFunc(c.certificates, func(pair tls.Certificate) bool { return pair.Leaf.Equal(one) })
		if isLeaf || !renewedIn(own, one) {
			// Peers need not use the rest of the chain: they may trust a renewed or another issuer.
			all = append(all, Certificate{one.Subject.String(), one.NotBefore, one.NotAfter, false, isLeaf})
		}
	}
	for _, one := range c.authorities {
		if !renewedIn(c.authorities, one) {
			issued := slices.ContainsFunc(own, func(mine *x509.Certificate) bool { return bytes.Equal(mine.RawIssuer, one.RawSubject) })
			all = append(all, Certificate{one.Subject.String(), one.NotBefore, one.NotAfter, true, issued})
		}
	}
	return all
}

// hasExpiredIssuer reports whether an authority above the node's certificates has expired.
func (c *Context) hasExpiredIssuer() bool {
	return slices.ContainsFunc(c.Certificates(), func(one Certificate) bool {
		inChain := !one.Trusted && !one.Needed
		isRoot := one.Trusted && one.Needed
		return (inChain || isRoot) && time.Now().After(one.NotAfter)
	})
}

// Certificates lists the stores that are in use.
func (s *Source) Certificates() []Certificate { return s.current.Load().Certificates() }

// ReloadError says why changed settings or files are not in use, or is empty.
func (s *Source) ReloadError() string {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	s.recheck.Store(true)
	s.reloadLocked()
	return s.lastError
}
