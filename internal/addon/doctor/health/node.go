package health

import (
	"encoding/json"
	"maps"
	"slices"
	"time"
)

// The configs in which a broker reports, as JSON, its Node and its Contacts.
const (
	NodeConfig     = "sluice.node.report"
	ContactsConfig = "sluice.node.contacts"
)

// Node is what a node of any role says about itself. Nodes of different releases exchange it, so the
// fields of this file may be added to but not changed.
type Node struct {
	ID         int32  `json:"id"`
	ClusterID  string `json:"clusterId"`
	NowMs      int64  `json:"nowMs"`
	Controller bool   `json:"controller,omitempty"` // it has that role
	Active     bool   `json:"active,omitempty"`     // it is the active controller
	// Dev is set in the dev profile, whose user does not expect the data to outlast a loss.
	Dev    bool    `json:"dev,omitempty"`
	Voters []Voter `json:"voters,omitempty"` // as far as it knows
	// Certificates are those of its key and trust stores that expire first.
	Certificates []Certificate `json:"certificates,omitempty"`
	// Renewals says why changed key or trust stores are not in use.
	Renewals []string `json:"renewals,omitempty"`
	// StartErrors says why the node, if it stopped now, would not start or could not rejoin.
	StartErrors []string `json:"startErrors,omitempty"`
	Backup      *Backup  `json:"backup,omitempty"` // nil without tiered storage
	// Producers is nil while the producer state has stayed within its limit.
	Producers *Producers `json:"producers,omitempty"`
	// SkippedConfigs is nil if every stored config is valid in the node's release of Kafka.
	SkippedConfigs *SkippedConfigs `json:"skippedConfigs,omitempty"`
}

// Voter identifies a voter. Directory is empty if the voters are static.
type Voter struct {
	ID        int32  `json:"id"`
	Directory string `json:"directory,omitempty"`
}

// Certificate is a certificate in a store of a listener.
type Certificate struct {
	Listener   string `json:"listener"`
	Store      string `json:"store"` // "key" or "trust"
	Subject    string `json:"subject"`
	NotAfterMs int64  `json:"notAfterMs"`
	// Needed means that the node's own chain has it or was issued by it.
	Needed bool `json:"needed,omitempty"`
}

// Backup is a broker's part in the backups.
type Backup struct {
	Store      string `json:"store"` // a URL without credentials
	ReadOnly   bool   `json:"readOnly,omitempty"`
	IntervalMs int64  `json:"intervalMs"` // between two states
	// Begun means that the cluster has something to back up, so that a broker should store states.
	Begun bool `json:"begun,omitempty"`
	// Overdue has the oldest record that is late for its upload, in the partitions that the broker leads.
	Overdue *Waiting `json:"overdue,omitempty"`
	// Uncovered counts the topics whose records are not backed up, unless their configs say so.
	Uncovered      int      `json:"uncovered,omitempty"`
	FirstUncovered []string `json:"firstUncovered,omitempty"`
}

// Waiting is a tiered partition with records that only the disks have.
type Waiting struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	AgeMs     int64  `json:"ageMs"`    // of its oldest such record, at most
	MaxAgeMs  int64  `json:"maxAgeMs"` // sluice.remote.upload.max.age.ms; not positive without a limit
}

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
	// Node is nil after an error, and if the other node runs Apache Kafka or an earlier release.
	Node    *Node `json:"node,omitempty"`
	AheadMs int64 `json:"aheadMs,omitempty"` // of Node's clock, from the broker's
}

// maxContactsBytes is below the limit of a config's value on the wire.
const maxContactsBytes = 30_000

// EncodeContacts returns the value of ContactsConfig. If that would be too long, which fails the whole
// request for configs, it keeps only the first certificate of the last nodes, and then drops contacts.
func EncodeContacts(all []Contact) string {
	for spared := len(all); ; {
		text, _ := json.Marshal(all) // it has only strings and numbers
		switch {
		case len(text) <= maxContactsBytes:
			return string(text)
		case spared == 0:
			all = all[:len(all)-1]
		default:
			spared--
			if n := all[spared].Node; n != nil {
				n.Certificates = n.Certificates[:min(len(n.Certificates), 1)]
			}
		}
	}
}

// OfVoter reports whether nodes use the address while the other node is a voter. A leader announces the
// one that it advertises.
func (c Contact) OfVoter() bool { return c.Origin == FromVoters || c.Origin == FromRegistration }

// Fault says why the contact does not lead to the node that should be there, or is empty.
func (c Contact) Fault() string {
	if c.Node != nil && c.ID >= 0 && c.Node.ID != c.ID {
		return "node " + itoa(c.Node.ID) + " responds there"
	}
	return c.Error
}

// Node returns the broker's report, or nil if it is not Sluice, runs an earlier release, or could
// not be read.
func (b Broker) Node() (n *Node) {
	if json.Unmarshal([]byte(b.Configs[NodeConfig]), &n) != nil {
		return nil
	}
	return n
}

// Contacts is empty in the same cases, and if the Reading has left them out.
func (b Broker) Contacts() (all []Contact) {
	if json.Unmarshal([]byte(b.Configs[ContactsConfig]), &all) != nil {
		return nil
	}
	return all
}

// Member is a node of the cluster that has reported.
type Member struct {
	Node
	Ahead time.Duration // of its clock, from the reader's
}

// Members returns the brokers and the controllers that they have reached, by ID.
func (c Cluster) Members() []Member {
	members := map[int32]Member{}
	for _, b := range c.Brokers {
		own := b.Node()
		if own == nil {
			continue
		}
		members[own.ID] = Member{*own, b.ClockAhead}
		for _, contact := range b.Contacts() {
			n := contact.Node
			if n == nil || n.ClusterID != own.ClusterID || n.leadsOtherQuorum(own) {
				continue
			}
			if _, known := members[n.ID]; !known {
				members[n.ID] = Member{*n, b.ClockAhead + milliseconds(contact.AheadMs)}
			}
		}
	}
	return slices.SortedFunc(maps.Values(members), func(a, b Member) int { return int(a.ID) - int(b.ID) })
}

// production reports whether the cluster is known to run Sluice outside the dev profile.
func (c Cluster) production() bool {
	return slices.ContainsFunc(c.members, func(m Member) bool { return !m.Dev })
}

// leadsOtherQuorum requires a leader, because a follower's voters may be outdated.
func (n *Node) leadsOtherQuorum(own *Node) bool {
	return n.Active && n.ClusterID == own.ClusterID && OtherQuorum(n.Voters, own.Voters)
}

// OtherQuorum reports whether two views of the voters belong to different quorums. One quorum changes
// one voter at a time, so two recent views of it overlap.
func OtherQuorum(a, b []Voter) bool {
	same := func(v Voter) bool {
		return slices.ContainsFunc(b, func(w Voter) bool {
			return v.ID == w.ID && (v.Directory == w.Directory || v.Directory == "" || w.Directory == "")
		})
	}
	return len(a) > 0 && len(b) > 0 && !slices.ContainsFunc(a, same)
}
