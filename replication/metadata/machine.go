// Package metadata is the controller's deterministic state machine. An operation reads the state
// and returns records, and a response to send once they commit. Only replaying records changes the
// durable state. Records, their order and wire messages match Apache Kafka 4.4, within the
// finalized metadata.version.
//
// Only this package changes a partition's leader and ISR. partitionchange.go has the states of a
// replica and the rules of an election, and alterpartition.go checks what a leader proposes.
//
// One goroutine owns a Machine. The Images that it publishes are immutable and shared.
package metadata

import (
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/assert"
	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// Settings holds the node's static configuration and the machine's dependencies.
type Settings struct {
	ClusterID                 string
	NodeID                    BrokerID
	Voters                    []BrokerID // controller.quorum.voters; see CurrentVoters
	DefaultReplicationFactor  int16      // default.replication.factor; 0 if nobody has set it
	DefaultPartitions         int32      // num.partitions
	MinInSyncReplicas         int32      // min.insync.replicas, as configured on the node
	MinInSyncReplicasSet      bool       // by the operator
	Combined                  bool       // the node is also a broker
	UncleanLeaderElection     bool       // unclean.leader.election.enable, as configured on the node
	SessionTimeoutMs          int64      // broker.session.timeout.ms
	LeaderBalanceIntervalMs   int64      // between preferred leader elections; 0 disables them
	UncleanElectionIntervalMs int64      // between unclean elections, where topics allow them; 0: never
	Features                  []Feature
	Configs                   ConfigValidator
	KRaft                     KRaft     // nil for a static quorum that cannot be upgraded
	Random                    io.Reader // for topic ids and replica placement
	// CurrentVoters returns the voters of a quorum that can change (KIP-853). If it is nil, Voters
	// holds them.
	CurrentVoters func() []BrokerID
	// Excluded returns the brokers that must stay fenced. It may be nil.
	Excluded func() []Exclusion
	// HasEnded reports whether a broker has probably exited, given the time since its heartbeat. It may be nil.
	HasEnded func(b *Broker, silentMs int64) bool
	// FoldsCase means that this node's disk ignores case in names. The brokers' disks are taken to
	// do the same, so a topic may not differ only in case from another, or from InternalTopics.
	FoldsCase      bool
	InternalTopics []string
}

// A Result is an operation's planned effect, not yet applied.
type Result struct {
	Records  []logrecord.ClusterRecord
	Response kmsg.Response
	// Splittable means that every prefix of the records is valid, so they may span several batches.
	Splittable bool
	// KRaftVersion is the kraft.version to upgrade to after the records are appended, or 0.
	KRaftVersion int16
	// Rivalled is a broker with a live session whose id another process tried to register. The
	// driver should probe it.
	Rivalled *SilentBroker
	session  *sessionUpdate // from a heartbeat or registration
	schedule *schedule
}

// An Op is one controller operation. It must not modify the machine. An error rejects the whole
// request, and is an *Error if the request is at fault. Per-item errors are in the response.
type Op func(m *Machine, nowMs int64) (Result, error)

// A Machine is the controller's state machine. It is not safe for concurrent use.
type Machine struct {
	settings Settings
	random   random

	next      state
	edit      *btree.Edit // owns the tree nodes copied since the last publish
	owned     map[*Topic]struct{}
	touched   touched
	offset    int64 // of the last record replayed, -1 when there was none
	published *Image

	// transaction holds the state at the start of the open metadata transaction, if any.
	transaction *transaction

	sessions     map[BrokerID]*session
	periodicTask []periodicTask
}

// A transaction is a sequence of records that is published atomically (KIP-868).
type transaction struct {
	before      state
	startOffset int64
}

// NewMachine returns an empty machine.
func NewMachine(s Settings) *Machine {
	empty := state{clusterID: s.ClusterID, nextProducerID: -1}
	return &Machine{
		settings:     s,
		random:       random{s.Random},
		next:         empty,
		edit:         new(btree.Edit),
		owned:        map[*Topic]struct{}{},
		touched:      newTouched(),
		offset:       -1,
		published:    &Image{state: empty, offset: -1, controllerID: NoBroker},
		sessions:     map[BrokerID]*session{},
		periodicTask: periodicTasks(s),
	}
}

// Image is the last published image.
func (m *Machine) Image() *Image { return m.published }

// NextOffset is the offset that the next record gets.
func (m *Machine) NextOffset() int64 { return m.offset + 1 }

// Plan runs op without applying its result.
func (m *Machine) Plan(op Op, nowMs int64) (Result, error) {
	r, err := op(m, nowMs)
	if err != nil {
		return Result{}, err
	}
	r.Records = m.skipIDsIfSchemasLost(r.Records) // many operations elect leaders
	return r, nil
}

// Accept applies a planned result by replaying its records from NextOffset. The caller must append
// them at those offsets. No record may be replayed between Plan and Accept.
func (m *Machine) Accept(r Result) {
	for i, record := range r.Records {
		err := m.Replay(m.offset+1, record)
		assert.That(err == nil, "record %d of an operation, %+v, cannot be replayed: %v", i, record, err)
	}
	if r.session != nil {
		m.touchSession(r.session)
	}
	if r.schedule != nil {
		m.periodicTask[r.schedule.work].nextMs = r.schedule.nextMs
	}
}

// ReplaySnapshot applies one record of a snapshot of the log up to endOffset, exclusive. The
// machine must not have replayed anything else.
func (m *Machine) ReplaySnapshot(endOffset int64, record logrecord.ClusterRecord) error {
	if err := m.replay(endOffset-1, record); err != nil {
		return fmt.Errorf("metadata record %T of the snapshot at offset %d: %w", record, endOffset, err)
	}
	return nil
}

// SkipTo advances past quorum control records, up to and including the given offset.
func (m *Machine) SkipTo(offset int64) { m.offset = max(m.offset, offset) }

// Publish freezes the replayed state, excluding any open transaction, and returns the changes since
// the last call.
func (m *Machine) Publish(controllerID BrokerID) *Delta {
	visible := m.next
	if m.transaction != nil {
		visible = m.transaction.before
	}
	next := &Image{state: visible, offset: m.offset, controllerID: controllerID}
	d := m.touched.delta(m.published, next)
	m.published = next
	m.seal()
	if m.transaction == nil {
		m.touched = newTouched()
	}
	return d
}

// seal ends the current edit. Its nodes become shared and are copied on write.
func (m *Machine) seal() {
	m.edit = new(btree.Edit)
	if len(m.owned) > 0 {
		m.owned = map[*Topic]struct{}{}
	}
}

// Replay applies one metadata record. It fails if the record is inconsistent with the state, which
// means that the log is corrupt or from another cluster.
func (m *Machine) Replay(offset int64, record logrecord.ClusterRecord) error {
	if offset <= m.offset {
		return fmt.Errorf("metadata record at offset %d after one at offset %d", offset, m.offset)
	}
	if err := m.replay(offset, record); err != nil {
		return fmt.Errorf("metadata record %T at offset %d: %w", record, offset, err)
	}
	m.offset = offset
	return nil
}

func (m *Machine) replay(offset int64, record logrecord.ClusterRecord) error {
	switch r := record.(type) {
	case *logrecord.TopicRecord:
		return m.replayTopic(r)
	case *logrecord.RemoveTopicRecord:
		return m.replayRemoveTopic(r)
	case *logrecord.PartitionRecord:
		return m.replayPartition(r)
	case *logrecord.PartitionChangeRecord:
		return m.replayPartitionChange(r)
	case *logrecord.ClearELRRecord:
		return m.replayClearELR(r)
	case *logrecord.ConfigRecord:
		return m.replayConfig(r)
	case *logrecord.FeatureLevelRecord:
		return m.replayFeature(r)
	case *logrecord.ProducerIDsRecord:
		return m.replayProducerIDs(r)
	case *logrecord.RegisterBrokerRecord:
		return m.replayRegisterBroker(offset, r)
	case *logrecord.UnregisterBrokerRecord:
		return m.replayUnregisterBroker(r)
	case *logrecord.BrokerRegistrationChangeRecord:
		return m.replayBrokerChange(r)
	case *logrecord.FenceBrokerRecord:
		return m.replayBrokerChange(&logrecord.BrokerRegistrationChangeRecord{BrokerID: r.ID, BrokerEpoch: r.Epoch, Fenced: fence})
	case *logrecord.UnfenceBrokerRecord:
		return m.replayBrokerChange(&logrecord.BrokerRegistrationChangeRecord{BrokerID: r.ID, BrokerEpoch: r.Epoch, Fenced: unfence})
	case *logrecord.RegisterControllerRecord:
		return m.replayRegisterController(r)
	case *logrecord.UnregisterControllerRecord:
		return m.replayUnregisterController(r)
	case *logrecord.AccessControlEntryRecord:
		return m.replayACL(r)
	case *logrecord.RemoveAccessControlEntryRecord:
		return m.replayRemoveACL(r)
	case *logrecord.UserScramCredentialRecord:
		return m.replayScram(r)
	case *logrecord.RemoveUserScramCredentialRecord:
		return m.replayRemoveScram(r)
	case *logrecord.ClientQuotaRecord:
		return m.replayQuota(r)
	case *logrecord.DelegationTokenRecord:
		return m.replayToken(r)
	case *logrecord.RemoveDelegationTokenRecord:
		return m.replayRemoveToken(r)
	case *logrecord.BeginTransactionRecord:
		return m.beginTransaction(offset)
	case *logrecord.EndTransactionRecord:
		return m.endTransaction()
	case *logrecord.AbortTransactionRecord:
		return m.abortTransaction()
	case *logrecord.NoOpRecord, *logrecord.ZkMigrationStateRecord:
		return nil // neither no-ops nor ZooKeeper migration records affect the state
	}
	return fmt.Errorf("unknown type %d", record.Key())
}

func (m *Machine) beginTransaction(offset int64) error {
	if m.transaction != nil {
		return fmt.Errorf("a transaction begun at offset %d has not ended", m.transaction.startOffset)
	}
	m.transaction = &transaction{before: m.next, startOffset: offset}
	m.seal()
	return nil
}

func (m *Machine) endTransaction() error {
	if m.transaction == nil {
		return fmt.Errorf("no transaction is open")
	}
	m.transaction = nil
	return nil
}

func (m *Machine) abortTransaction() error {
	if m.transaction == nil {
		return fmt.Errorf("no transaction is open")
	}
	m.next = m.transaction.before
	m.transaction = nil
	m.seal()
	return nil
}
