package report

import "sluice/protocol/ext/queuewire"

// The reports of the broker itself. broker/node/reports.go serves them.
var (
	// InstanceID identifies one run of one node. Cluster IDs cannot, because containers share a default.
	InstanceID = Text("sluice.instance.id")
	// Version is that of the node's program.
	Version = Text("sluice.version")
	// AdminAddress is the HOST:PORT of the admin port, or empty if it is off.
	AdminAddress = Text("sluice.admin.address")

	OfNode               = JSON[*Node]("sluice.node.report")
	OfContacts           = JSON[[]Contact]("sluice.node.contacts")
	OfServices           = JSON[[]Service]("sluice.services")
	OfRefusals           = JSON[Refusals]("sluice.refusals")
	OfScrubber           = JSON[Scrubber]("sluice.scrub.report")
	OfQueueFailures      = JSON[queuewire.Failures]("sluice.queue.failures")
	OfOversizeOperations = JSON[[]OversizeOperation]("sluice.coordinator.oversize.operations")
	OfMemory             = JSON[Memory]("sluice.memory.report")
	OfStrays             = JSON[Strays]("sluice.stray.partitions")
	OfStaleOffsets       = LongJSON[StaleOffsets]("sluice.stale.offsets")
	OfExpiringKey        = JSON[*ExpiringKey]("sluice.sqs.expiring.key")
	// OfSCRAMLogins has the stored users as which a broker logs in to other nodes.
	OfSCRAMLogins = JSON[[]string]("sluice.scram.logins")
	// OfUnderMinISR has the partitions that a broker leads, and in which it refuses acks=all.
	OfUnderMinISR = JSON[UnderMinISR]("sluice.under.min.isr.partitions")
	// OfGrowingTopics has the internal topics whose replication factor follows the number of brokers.
	OfGrowingTopics = JSON[[]string]("sluice.growing.topics")
	// OfStrayReader is a group without members for which delete on ack keeps records that another has finished.
	OfStrayReader = JSON[*Holder]("sluice.queue.stray.reader")
	// OfHoldingQueue is a queue for which a topic keeps records beyond their retention.
	OfHoldingQueue = JSON[*Holder]("sluice.queue.holder")
	// OfBuiltInRetention says that nobody has set the retention time, so that it counts from a record's
	// arrival. A config's source cannot tell: it is "default" too if log.retention.hours is set. A topic
	// has this report as well; a broker's is about new topics.
	OfBuiltInRetention = JSON[bool]("sluice.retention.built.in")

	// OfFetchers is absent unless the test controls are on.
	OfFetchers = LongJSON[Fetchers]("sluice.fetchers")
	// OfStartedShares has, by share group, the partitions in which a broker has chosen a start offset, as in
	// "orders-0". The coordinator learns that offset only with the first save. It too needs the test controls.
	OfStartedShares = LongJSON[map[string][]string]("sluice.share.started")
)

// Fetchers counts the open connections to a node's process that have fetched a partition since the last
// assignment to their client ID. Its keys are the client ID, and then the partition, as in "orders-0".
type Fetchers map[string]map[string]int

// Service is a background service that a node runs.
type Service struct {
	Name      string `json:"name"`
	Error     string `json:"error,omitempty"`     // of its last step, or of the item that has been failing longest
	FailingMs int64  `json:"failingMs,omitempty"` // since the first of the steps that have failed in a row
	// FailingItems counts its failing items, such as the uploads of partitions.
	FailingItems int `json:"failingItems,omitempty"`
}

// The names of the services that the checks of a cluster tell from the others.
const (
	BackupService   = "backup"
	BalancerService = "balancer"
	TieringService  = "tiering" // uploads, checks and deletes remote segments
)

// Scrubber is what a broker's scrubber has found and not repaired.
type Scrubber struct {
	Damaged       int          `json:"damaged"` // partitions
	FirstDamaged  []string     `json:"firstDamaged,omitempty"`
	Diverged      int          `json:"diverged"` // partitions
	FirstDiverged []Divergence `json:"firstDiverged,omitempty"`
}

// Divergence is a difference between two replicas: Broker has a value or an open transaction at Offset,
// and Other has not.
type Divergence struct {
	Topic           string `json:"topic"`
	Partition       int32  `json:"partition"`
	Broker          int32  `json:"broker"`
	Other           int32  `json:"other"`
	Offset          int64  `json:"offset"`
	OpenTransaction bool   `json:"openTransaction,omitempty"`
}

// OversizeOperation is a coordinator's latest operation that was too large to store.
type OversizeOperation struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Bytes     int    `json:"bytes"`
	MaxBytes  int    `json:"maxBytes"`
	Setting   string `json:"setting"` // the topic config that raises MaxBytes
}

// Partitions counts some partitions, and names the first.
type Partitions struct {
	Count int      `json:"count"`
	First []string `json:"first,omitempty"` // up to one more than MaxNamed, which shows that there are others
}

// UnderMinISR is the report OfUnderMinISR.
type UnderMinISR struct {
	Partitions
	Internal []string `json:"internal,omitempty"` // every internal topic among them
}

// Add counts a partition.
func (p *Partitions) Add(name string) {
	p.Count++
	if len(p.First) <= MaxNamed {
		p.First = append(p.First, name)
	}
}

// Strays are the directories with records that a broker keeps until the operator deletes them.
type Strays struct {
	Partitions       // named by their paths
	Bytes      int64 `json:"bytes"` // of their records
}

// Memory says in which ways a broker is short of memory. It is zero on a healthy one.
type Memory struct {
	NearLimit         *Heap `json:"nearLimit,omitempty"`
	FullRegistryBytes int64 `json:"fullRegistryBytes,omitempty"` // of the schemas, once no more fit
	// FullGroups and FullTransactions say that the broker refuses new groups, or new transactional IDs.
	FullGroups       bool `json:"fullGroups,omitempty"`
	FullTransactions bool `json:"fullTransactions,omitempty"`
	// FullGroupMembers says that it refuses new members, at least those with large subscriptions.
	FullGroupMembers bool `json:"fullGroupMembers,omitempty"`
}

// Heap is the memory that a broker's process cannot free, with the counts that usually explain it.
type Heap struct {
	RetainedBytes    int64 `json:"retainedBytes"`
	LimitBytes       int64 `json:"limitBytes"`
	Partitions       int64 `json:"partitions"`
	Groups           int   `json:"groups"`
	TransactionalIDs int   `json:"transactionalIds"`
}

// ExpiringKey is a delegation token with an expiry that an SQS client has signed with.
type ExpiringKey struct {
	ID        string `json:"id"`
	ExpiresMs int64  `json:"expiresMs"`
}

// Holder is a group for which a partition keeps records. It has no names unless the user may describe both.
type Holder struct {
	Group   string `json:"group,omitempty"`
	Topic   string `json:"topic,omitempty"`
	Records int64  `json:"records"`
	Copy    bool   `json:"copy,omitempty"`  // a mirror writes the topic
	Moved   bool   `json:"moved,omitempty"` // the queue has created the topic, but reads only others
}
