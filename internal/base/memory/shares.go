package memory

// A Share is one use of a node's memory.
type Share uint8

// The shares, in the order in which a goroutine may wait for them.
const (
	Connections Share = iota
	Requests
	ControllerRequests
	HTTP
	Scrapes
	Responses
	SchemaParsing
	Decompression
	Producers
	FetchSessions
	Cleaner
	TieredCache
	QueueIndex
	QueueCache
	SchemaCache
	shareCount
)

const (
	mib = 1 << 20

	// whole is the number of parts of a node's memory. A part is 2 MiB on a node with 256 MiB.
	whole = 128
	// sharedParts is the sum of all shares.
	sharedParts = 96
	// Connections and the indexes of queues may borrow up to these parts. They return memory slowly, so the
	// shares that can fill in an instant must still fit beside them.
	maxConnectionParts = 64
	maxQueueIndexParts = 32
	maxBorrowerParts   = 68 // of both together
	// assumedBytes stands for a memory of unknown size.
	assumedBytes = 4096 * mib
	// minBytes is the least memory that is divided. Smaller shares would not hold a default-sized batch.
	minBytes = 64 * mib
)

// SeriesBytes is what a scrape takes from the share Scrapes for each series that it holds.
const SeriesBytes = 128

// shares is the only list of shares. docs/reference/limits.md says what happens when one is full.
var shares = [shareCount]struct {
	name     string // the label of the metrics
	parts    int64  // of whole
	maxBytes int64  // more would not help; 0 if it would
}{
	Connections:        {"connections", 20, 0},
	Requests:           {"requests", 16, 512 * mib},
	ControllerRequests: {"controller_requests", 3, 512 * mib},
	HTTP:               {"http", 8, 512 * mib},
	Scrapes:            {"scrapes", 1, 0},
	Responses:          {"responses", 8, 1024 * mib},
	SchemaParsing:      {"schema_parsing", 2, 140 * mib},
	Decompression:      {"decompression", 6, 512 * mib},
	Producers:          {"producers", 8, 0},
	FetchSessions:      {"fetch_sessions", 2, 400 * mib},
	Cleaner:            {"cleaner", 4, 128 * mib},
	TieredCache:        {"tiered_cache", 8, 128 * mib},
	QueueIndex:         {"queue_index", 4, 512 * mib},
	QueueCache:         {"queue_cache", 2, 32 * mib},
	SchemaCache:        {"schema_cache", 4, 256 * mib},
}

func (s Share) String() string { return shares[s].name }

// Of returns the share's size in bytes on a node with so much memory, which is 0 if it is unknown.
func (s Share) Of(nodeBytes int64) int64 {
	return lowest(Assume(nodeBytes)/whole*shares[s].parts, shares[s].maxBytes)
}

// Assume returns the memory from which limits are derived on a node with so much, or 0 if it is unknown.
func Assume(nodeBytes int64) int64 {
	if nodeBytes <= 0 {
		return assumedBytes
	}
	return max(nodeBytes, minBytes)
}
