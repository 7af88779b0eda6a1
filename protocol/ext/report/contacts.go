package report

import "fmt"

// Origin says where a node has an address from.
type Origin string

// The origins.
const (
	FromVoters       Origin = "voters"       // the voter set
	FromRegistration Origin = "registration" // a controller advertises it, and the voter set lacks it
	FromBootstrap    Origin = "bootstrap"    // only controller.quorum.bootstrap.servers
	FromBrokers      Origin = "brokers"      // another broker's inter-broker listener
)

// Contact is the result of a new connection from a broker to another node, as after a restart.
type Contact struct {
	Origin    Origin `json:"origin"`
	ID        int32  `json:"id"` // of the node that should be there; -1 if it is not known
	Address   string `json:"address"`
	Bootstrap bool   `json:"bootstrap,omitempty"` // the address is among the bootstrap servers
	Error     string `json:"error,omitempty"`
	// Rejected means that the address accepted the connection, and TLS or the login failed.
	Rejected bool `json:"rejected,omitempty"`
	// Node is nil after an error, and if the other node runs Apache Kafka.
	Node    *Node `json:"node,omitempty"`
	AheadMs int64 `json:"aheadMs,omitempty"` // of Node's clock, from the broker's
}

// OfVoter reports whether nodes use the address while the other node is a voter. A leader announces the
// one that it advertises.
func (c Contact) OfVoter() bool { return c.Origin == FromVoters || c.Origin == FromRegistration }

// Fault says why the contact does not lead to the node that should be there, or is empty.
func (c Contact) Fault() string {
	if c.Node != nil && c.ID >= 0 && c.Node.ID != c.ID {
		return fmt.Sprintf("node %d responds there", c.Node.ID)
	}
	return c.Error
}

// FitContacts shortens contacts to MaxBytes, in place. It keeps only the first certificate of the last
// nodes, and then drops contacts.
func FitContacts(all []Contact) []Contact {
	for spared := len(all); len(marshal(all)) > MaxBytes; {
		if spared == 0 {
			all = all[:len(all)-1]
			continue
		}
		spared--
		if n := all[spared].Node; n != nil {
			n.Certificates = n.Certificates[:min(len(n.Certificates), 1)]
		}
	}
	return all
}
