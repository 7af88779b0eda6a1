package report

import (
	"time"

	"sluice/protocol/uuid"
)

// Node is what a node of any role says about itself.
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
	// IdleGroupDenials counts the DENY ACLs for groups of users, if the broker gives no login any groups.
	IdleGroupDenials int        `json:"idleGroupDenials,omitempty"`
	SlowDisks        []SlowDisk `json:"slowDisks,omitempty"`
	// HandedOver says which disk has made the broker leave partitions. It is empty once it has returned.
	HandedOver string `json:"handedOver,omitempty"`
	// BrokenLinks has at most MaxBrokenLinks of those that a voter knows of.
	BrokenLinks []BrokenLink `json:"brokenLinks,omitempty"`
}

// MaxBrokenLinks keeps the reports of several nodes within the limit of a config's value.
const MaxBrokenLinks = 6

// BrokenLink is the inter-broker listener of a running broker that another does not reach.
type BrokenLink struct {
	From    int32  `json:"from"`
	To      int32  `json:"to"`
	Address string `json:"address"`
	Cause   string `json:"cause"`
}

// Joins reports whether a broker is one of the link's ends.
func (l BrokenLink) Joins(broker int32) bool { return broker == l.From || broker == l.To }

// SlowDisk is a directory whose writes are waiting for the disk.
type SlowDisk struct {
	Dir      string `json:"dir"`
	Stalled  bool   `json:"stalled,omitempty"` // it makes no progress at all
	OldestMs int64  `json:"oldestMs"`          // the age of its oldest write or sync
}

// Voter identifies a voter. Directory is empty if the voters are static.
type Voter struct {
	ID        int32  `json:"id"`
	Directory string `json:"directory,omitempty"`
}

// NewVoter identifies a voter by its ID and the ID of its metadata directory, which may be zero.
func NewVoter(id int32, directory uuid.UUID) Voter {
	if directory.IsZero() {
		return Voter{ID: id}
	}
	return Voter{id, directory.String()}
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

// ExpiryWarning is how long before a certificate's expiry the warning starts.
const ExpiryWarning = 14 * 24 * time.Hour

// Producers is the report of a broker whose producer state has reached its limit.
type Producers struct {
	Limit      int64          `json:"limit"`                // counting a producer once for each partition
	Forgotten  *ProducerEvent `json:"forgotten,omitempty"`  // the last time that it forgot producers early
	Unverified *ProducerEvent `json:"unverified,omitempty"` // the last batch that may be a duplicate
}

// ProducerEvent says where and when something happened, by the broker's clock.
type ProducerEvent struct {
	Partition string `json:"partition"` // as TOPIC-INDEX
	AtMs      int64  `json:"atMs"`
}

// SkippedConfigs are the stored configs that a broker's release of Kafka has removed or finds invalid.
type SkippedConfigs struct {
	First []SkippedConfig `json:"first"`
	More  int             `json:"more,omitempty"` // left out of First
}

// SkippedConfig is one of them.
type SkippedConfig struct {
	Resource string `json:"resource"` // as `sluice config` takes it, such as "topic orders"
	Key      string `json:"key"`
	Problem  string `json:"problem"`
}
