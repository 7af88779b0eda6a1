package config

import (
	"slices"
	"strings"

	"sluice/protocol/kafkaversion"
)

// Type is a config's value type, numbered as in DescribeConfigs.
type Type int8

// Kafka's config types.
const (
	Boolean  Type = 1
	String   Type = 2
	Int      Type = 3 // 32 bit
	Short    Type = 4 // 16 bit
	Long     Type = 5 // 64 bit
	Double   Type = 6
	List     Type = 7 // comma-separated
	Class    Type = 8 // a Java class name, kept as text
	Password Type = 9 // never shown
)

func (t Type) String() string {
	return [...]string{"", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST", "CLASS", "PASSWORD"}[t]
}

// bits is the width of an integer type.
func (t Type) bits() int {
	switch t {
	case Short:
		return 16
	case Int:
		return 32
	default:
		return 64
	}
}

// Update says how a broker config may be changed while the broker runs.
type Update uint8

// The update modes of broker configs.
const (
	ReadOnly    Update = iota // only by a restart
	PerBroker                 // for one broker at a time
	ClusterWide               // for one broker, or for all as a default
)

func (u Update) String() string { return [...]string{"read-only", "per-broker", "cluster-wide"}[u] }

// Row defines one config.
type Row struct {
	Name        string
	Type        Type
	Default     string // in canonical form
	NoDefault   bool   // null unless set
	Required    bool   // must be set
	Valid       Valid  // further constraint; nil accepts any value of the type
	Update      Update // broker configs only
	DynamicOnly bool   // settable only through AlterConfigs
	Internal    bool   // shown by DescribeConfigs only when it is set
	// Synonyms lists the broker keys that supply the value, in order of precedence. A topic or
	// group row falls back to them; a broker row includes itself.
	Synonyms []Synonym
	Ignored  string // why the config has no effect; empty if it has one
	Doc      string

	// Only the tables of an earlier release of Kafka set these; see release.go.
	restored bool                 // a later release removed the config
	addedIn  kafkaversion.Version // the later release that added it, or 0
}

// Synonym is a broker key for the same setting, possibly in another unit.
type Synonym struct {
	Name   string
	Factor int64 // converts to the setting's unit; 1 leaves the text unchanged
}

func same(name string) []Synonym { return []Synonym{{name, 1}} }

const (
	minuteMs = 60_000
	hourMs   = 60 * minuteMs
)

var (
	logRetentionSynonyms  = []Synonym{{"log.retention.ms", 1}, {"log.retention.minutes", minuteMs}, {"log.retention.hours", hourMs}}
	logRollSynonyms       = []Synonym{{"log.roll.ms", 1}, {"log.roll.hours", hourMs}}
	logRollJitterSynonyms = []Synonym{{"log.roll.jitter.ms", 1}, {"log.roll.jitter.hours", hourMs}}
	logFlushSynonyms      = []Synonym{{"log.flush.interval.ms", 1}, {"log.flush.scheduler.interval.ms", 1}}
)

// Reasons why a config is ignored.
const (
	goScheduled       = "Sluice uses goroutines instead of thread pools"
	javaPlugin        = "Java classes cannot be loaded"
	javaMetrics       = "metrics are served to Prometheus on the admin port"
	noPurgatory       = "delayed requests are removed on completion"
	controllerMetrics = "metrics of the controller are served to Prometheus on the admin port"
	ticketsOnDemand   = "a node requests a Kerberos ticket when it needs one"
	noOAuthAssertions = "OAuth assertions are not supported"
	autotunedBuffer   = "the kernel autotunes the receive buffer"
	systemBacklog     = "the operating system sets the listen backlog"
	boundedByBytes    = "queued requests are limited by total bytes and by count per connection"
	filesGrow         = "files grow as they are written"
	quorumLinger      = "operations that arrive during a write are batched without a delay"
	quorumBatch       = "metadata batches always fit in a follower's fetch"
	metadataDelete    = "old metadata files are deleted immediately"
)

// section is a part of the table, under one heading of docs/reference/configs.md.
type section struct {
	title string
	rows  []Row
}

var brokerSections = []section{
	{"Node", nodeRows},
	{"Listeners, sockets and connections", networkRows},
	{"Logs", logRows},
	{"Fetch and delayed requests", fetchRows},
	{"Replication", replicationRows},
	{"Metadata quorum", raftRows},
	{"Groups and committed offsets", groupRows},
	{"Transactions", transactionRows},
	{"Share groups", shareRows},
	{"Streams groups", streamsRows},
	{"Security", securityRows},
	{"Authorizer and audit log", authorizerRows},
	{"Quotas", quotaRows},
	{"Metrics", metricsRows},
	{"Tiered storage", remoteRows},
	{"Tiered storage (Sluice only)", tieredBrokerRows},
	{"Queues (Sluice only)", queueBrokerRows},
	{"SQS endpoint (Sluice only)", sqsBrokerRows},
	{"Schema registry (Sluice only)", schemaBrokerRows},
	{"Sluice only", sluiceRows},
}

// table is all rows of one kind of resource, by name.
type table struct {
	rows   []*Row // by name, ascending
	byName map[string]*Row
}

func newTable(sections ...section) *table {
	t := &table{byName: make(map[string]*Row)}
	for _, s := range sections {
		for i := range s.rows {
			row := &s.rows[i]
			t.rows = append(t.rows, row)
			t.byName[row.Name] = row
		}
	}
	slices.SortFunc(t.rows, func(a, b *Row) int { return strings.Compare(a.Name, b.Name) })
	return t
}

var (
	brokerTable        = newTable(brokerSections...)
	topicTable         = newTable(section{rows: topicRows}, section{rows: queueTopicRows}, section{rows: sqsTopicRows}, section{rows: tieredTopicRows}, section{rows: schemaTopicRows}, section{rows: ownTopicRows}, section{rows: syncTopicRows}, section{rows: mirrorTopicRows})
	groupTable         = newTable(section{rows: groupResourceRows}, section{rows: queueGroupRows}, section{rows: sqsGroupRows})
	clientMetricsTable = newTable(section{rows: clientMetricsRows})
)

// listenerPrefix begins a broker key that applies to one listener only: listener.name.LISTENER.KEY.
const listenerPrefix = "listener.name."

// mechanismKeys may follow a SASL mechanism inside a listener key: listener.name.LISTENER.MECHANISM.KEY.
var mechanismKeys = []string{
	"sasl.jaas.config", "sasl.login.callback.handler.class", "sasl.login.class", "sasl.server.callback.handler.class", "connections.max.reauth.ms",
}

// splitListenerKey strips the listener prefix. base also has any SASL mechanism prefix removed.
func splitListenerKey(key string) (rest, base string, ok bool) {
	after, found := strings.CutPrefix(key, listenerPrefix)
	if !found {
		return "", "", false
	}
	_, rest, found = strings.Cut(after, ".")
	if !found {
		return "", "", false
	}
	for _, m := range mechanismKeys {
		if strings.HasSuffix(rest, m) {
			return rest, m, true
		}
	}
	if strings.HasPrefix(rest, "oauthbearer.sasl.") {
		return rest, strings.TrimPrefix(rest, "oauthbearer."), true
	}
	return rest, rest, true
}

// brokerRow returns a broker key's row. A listener override shares the row of its base key.
func brokerRow(key string) *Row {
	if row := brokerTable.byName[key]; row != nil {
		return row
	}
	if _, base, ok := splitListenerKey(key); ok {
		return brokerTable.byName[base]
	}
	return nil
}

// brokerSynonyms returns a broker key's synonyms in order of precedence.
func brokerSynonyms(key string) []string {
	if row := brokerTable.byName[key]; row != nil {
		if row.Synonyms == nil {
			return []string{key}
		}
		names := make([]string, len(row.Synonyms))
		for i, s := range row.Synonyms {
			names[i] = s.Name
		}
		return names
	}
	if _, base, ok := splitListenerKey(key); ok {
		return []string{key, base}
	}
	return []string{key}
}
