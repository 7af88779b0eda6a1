// Package owntopic lists the topics in which a cluster keeps its own state, and decides which changes
// to them are safe (docs/develop/decisions/0021-internal-topics-are-protected.md).
//
// The controller refuses a deletion, more partitions or an unsafe config, and a partition's leader a
// purge or a client's write. A broker also shields the topics from configs that no request carries:
// its own defaults, and what an earlier release has stored.
//
// The table is read-only, and all functions are safe for concurrent use.
package owntopic

import (
	"fmt"
	"strings"
)

// The names of the topics.
const (
	Offsets      = "__consumer_offsets"
	Transactions = "__transaction_state"
	ShareState   = "__share_group_state"
	Schemas      = "_schemas"
	Catalog      = "__remote_log_metadata"
	ServiceState = "__sluice_state"
)

// ProtectionKey is the topic config that, if false, leaves a topic as unprotected as in Kafka.
const ProtectionKey = "sluice.protection.enable"

// ClaimKey is the config of Catalog in which the brokers keep their claim to tiered storage.
const ClaimKey = "sluice.tiered.claim"

// Topic is a row of the table. No backup or export copies such a topic as it does a user's.
type Topic struct {
	Name  string
	Holds string // completes "The topic holds"
	// Coordinated is Kafka's internal flag. Whatever ProtectionKey says, such a topic refuses Produce,
	// DeleteRecords and transactions, as in Kafka.
	Coordinated bool
	// UsesReserve lets the topic write to the space that is held back for a full disk, because freeing
	// the disk takes its records.
	UsesReserve bool
	// SurvivesReset keeps the topic when the test controls reset the cluster.
	SurvivesReset bool
	// Sealed refuses every Produce, whatever the client ID and ProtectionKey are. The records name users
	// in whose name the brokers act, so the right to write them would be the right to be any user.
	Sealed bool

	shared      bool              // other programs write to the topic
	kafkaClient string            // begins the client ID with which a Kafka broker produces to the topic
	needs       map[string]string // the configs that keep its records
}

var table = []Topic{
	{
		Name: Offsets, Holds: "the members and committed offsets of all groups", Coordinated: true, UsesReserve: true,
		needs: map[string]string{cleanupPolicy: "compact"},
	},
	{
		Name: Transactions, Holds: "the state of all transactions", Coordinated: true, UsesReserve: true,
		needs: map[string]string{cleanupPolicy: "compact"},
	},
	{
		// The coordinator deletes the records that it no longer needs.
		Name: ShareState, Holds: "the progress of all queues and share groups", Coordinated: true, UsesReserve: true,
		needs: map[string]string{cleanupPolicy: "delete", retentionMs: "-1", retentionBytes: "-1"},
	},
	{
		// Confluent's registry, Karapace and a migration use Produce.
		Name: Schemas, Holds: "the schemas, without which records cannot be decoded", shared: true,
		needs: map[string]string{cleanupPolicy: "compact", uncleanElection: "false"},
	},
	{
		// After a reset, its records say which remote objects to delete.
		Name: Catalog, Holds: "the list of remote segments, without which tiered records cannot be read",
		UsesReserve: true, SurvivesReset: true, kafkaClient: "__remote_log_metadata_client",
		needs: map[string]string{cleanupPolicy: "delete", retentionMs: "-1", retentionBytes: "-1", uncleanElection: "false"},
	},
	{
		// A service must be able to record that a full disk has stopped it.
		Name: ServiceState, Holds: "the progress of the brokers' services, such as SQS move tasks", UsesReserve: true, Sealed: true,
		needs: map[string]string{cleanupPolicy: "compact", uncleanElection: "false"},
	},
}

// Names returns the names of all topics in the table.
func Names() []string {
	names := make([]string, len(table))
	for i := range table {
		names[i] = table[i].Name
	}
	return names
}

// Find returns a topic's row, or the zero Topic for a user's topic.
func Find(name string) Topic {
	for i := range table {
		if table[i].Name == name {
			return table[i]
		}
	}
	return Topic{}
}

// Is reports whether a topic is in the table.
func Is(name string) bool { return Find(name).Name != "" }

// IsCoordinated reports whether Kafka marks a topic as internal.
func IsCoordinated(name string) bool { return Find(name).Coordinated }

// Protected reports whether a topic with these overrides is protected.
func Protected(name string, overrides map[string]string) bool {
	return Is(name) && !same(overrides[ProtectionKey], "false")
}

// Check returns the reason why a protected topic refuses a change, or nil for any other topic. change
// completes "it cannot", as "be deleted" does.
func Check(name string, overrides map[string]string, change string) error {
	if !Protected(name, overrides) {
		return nil
	}
	return fmt.Errorf("The topic %s holds %s, so it cannot %s. To accept the loss, first set its config %s=false.",
		name, Find(name).Holds, change, ProtectionKey)
}

// TakesWritesFrom reports whether a client may produce to the topic while it is protected. That guards
// against mistakes, such as mirroring every topic. Only ACLs stop a client that lies about its ID.
func (t Topic) TakesWritesFrom(clientID string) bool {
	return t.Name == "" || t.shared || t.kafkaClient != "" && strings.HasPrefix(clientID, t.kafkaClient)
}

// same compares a config's text with a value in canonical form.
func same(text, canonical string) bool { return strings.EqualFold(strings.TrimSpace(text), canonical) }
