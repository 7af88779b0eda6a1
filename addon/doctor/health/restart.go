package health

import (
	"fmt"
	"slices"
	"time"

	"sluice/protocol/ext/report"
)

// checkCertificates reports each certificate once, with all nodes that have it.
func checkCertificates(c Cluster, f *findings) {
	var due []report.Certificate
	nodes := map[report.Certificate][]string{}
	listeners := map[report.Certificate][]string{}
	for _, m := range c.members {
		for _, certificate := range m.Certificates {
			if time.UnixMilli(certificate.NotAfterMs).Sub(c.Now) >= report.ExpiryWarning {
				continue
			}
			key := certificate
			key.Listener = ""
			if nodes[key] == nil {
				due = append(due, key)
			}
			nodes[key] = append(nodes[key], itoa(m.ID))
			listeners[key] = append(listeners[key], certificate.Listener)
		}
	}
	for _, key := range due {
		end := time.UnixMilli(key.NotAfterMs).UTC()
		what := fmt.Sprintf("the certificate of %s in the %s store of node %s (listener %s)", key.Subject, key.Store, some(nodes[key]), some(listeners[key]))
		switch {
		case end.After(c.Now):
			f.add(Warning, "certificate-expires", what+" is valid only until "+end.Format(time.DateTime), "renew it; the nodes reload their stores")
		case key.Needed:
			f.add(Error, "certificate-expired", what+" expired on "+end.Format(time.DateTime)+", so new connections fail", "renew it before you restart any node")
		default:
			f.add(Warning, "certificate-expired", what+" expired on "+end.Format(time.DateTime), "renew it, or remove it if no client depends on it")
		}
	}
}

// checkRestarts finds nodes that run on what they have read earlier.
func checkRestarts(c Cluster, f *findings) {
	for _, m := range c.members {
		for _, cause := range m.Renewals {
			f.add(Warning, "renewal-ignored", fmt.Sprintf("node %d keeps its previous certificates: %s", m.ID, cause), "correct the store; the node reloads it")
		}
		for _, cause := range m.StartErrors {
			f.add(Warning, "restart-would-fail", fmt.Sprintf("node %d would not return from a restart: %s", m.ID, cause), "remove the cause before the node stops")
		}
	}
	for _, b := range c.Brokers {
		if cause := b.RejectedByPeers(); cause != "" {
			f.add(Warning, "restart-would-fail", fmt.Sprintf("node %d would not return from a restart: %s", b.ID, cause),
				"correct the certificates or the login of the inter-broker listener before any broker stops")
		}
	}
}

// RejectedByPeers says why the broker's new connections to other brokers fail, or is empty. A peer
// that cannot be reached at all proves nothing about this broker.
func (b Broker) RejectedByPeers() string {
	peers := slices.DeleteFunc(b.Contacts(), func(c report.Contact) bool { return c.Origin != report.FromBrokers })
	if len(peers) == 0 || slices.ContainsFunc(peers, func(c report.Contact) bool { return !c.Rejected }) {
		return ""
	}
	return fmt.Sprintf("a new connection to broker %d fails: %s", peers[0].ID, peers[0].Error)
}
