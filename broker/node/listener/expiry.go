package listener

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/metrics"
	"sluice/broker/security/ssl"
	"sluice/protocol/ext/report"
)

// maxReported keeps a node's report small, however large its trust store is.
const maxReported = 6

// Certificates returns the certificates in use that expire first, of all listeners.
func (s TLS) Certificates(now time.Time) []report.Certificate {
	all := s.certificates(now)
	if len(all) <= maxReported {
		return all
	}
	// The node's own stay, so that a bundle of authorities cannot push them out.
	needed := slices.DeleteFunc(slices.Clone(all[maxReported:]), func(c report.Certificate) bool { return !c.Needed })
	return append(all[:maxReported], needed[:min(len(needed), maxReported)]...)
}

// certificates returns all that matter, by expiry. Bundles keep authorities for years after their
// expiry, so such a certificate counts only for a while, unless the node needs it.
func (s TLS) certificates(now time.Time) (all []report.Certificate) {
	for _, name := range slices.Sorted(maps.Keys(s.sources)) {
		for _, c := range s.sources[name].Certificates() {
			if c.Needed || now.Sub(c.NotAfter) < report.ExpiryWarning {
				all = append(all, report.Certificate{Listener: name, Store: storeOf(c), Subject: c.Subject, NotAfterMs: c.NotAfter.UnixMilli(), Needed: c.Needed})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b report.Certificate) int { return cmp.Compare(a.NotAfterMs, b.NotAfterMs) })
	return all
}

func storeOf(c ssl.Certificate) string {
	if c.Trusted {
		return "trust"
	}
	return "key"
}

// Metrics yields the first expiry in each store.
func (s TLS) Metrics(yield func(metrics.CertificateStore) bool) {
	seen := map[[2]string]bool{}
	for _, c := range s.certificates(time.Now()) {
		store := [2]string{c.Listener, c.Store}
		if !seen[store] && !yield(metrics.CertificateStore{Listener: c.Listener, Store: c.Store, ExpiryMs: c.NotAfterMs}) {
			return
		}
		seen[store] = true
	}
}

// ReloadErrors says why changed stores are not in use.
func (s TLS) ReloadErrors() (causes []string) {
	for _, name := range slices.Sorted(maps.Keys(s.sources)) {
		if cause := s.sources[name].ReloadError(); cause != "" {
			causes = append(causes, fmt.Sprintf("listener %s: %s", name, cause))
		}
	}
	return causes
}

// CheckRestart returns why the stores, as they are on the disk now, would keep the node from starting
// or from reaching other nodes. A node starts with its static settings, because it needs the quorum to
// read the dynamic ones.
func (s TLS) CheckRestart(static *config.Broker, now time.Time) error {
	next, err := OpenTLS(func() *config.Broker { return static }, s.environ, now.UnixMilli, zap.NewNop())
	if err != nil {
		return err
	}
	// OpenTLS has verified the chain of the inter-broker listener.
	name := strings.ToUpper(static.ControllerListenerName())
	source := next.sources[name]
	if source == nil || !static.HasOtherControllers() {
		return nil
	}
	for _, c := range source.Certificates() {
		// Other nodes verify a node's certificate only if it serves the listener, or if they ask for one.
		shown := c.Trusted || static.IsController || static.SSL(name).ClientAuth != "none"
		if c.Needed && shown && (now.After(c.NotAfter) || now.Before(c.NotBefore)) {
			return fmt.Errorf("listener %s: the certificate of %s in the %s store is valid only from %s to %s",
				name, c.Subject, storeOf(c), c.NotBefore.UTC().Format(time.DateTime), c.NotAfter.UTC().Format(time.DateTime))
		}
	}
	return nil
}
