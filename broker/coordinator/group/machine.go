package group

import (
	"sluice/broker/coordinator/internal/timerheap"
	"sluice/broker/coordinator/machine"
	"sluice/protocol/ext/owntopic"
)

// Topic is the internal topic that holds groups and offsets.
const Topic = owntopic.Offsets

// NewMemberJoinTimeoutMs is how long a new member's first JoinGroup may wait at the join barrier
// (Kafka's constant, five minutes).
const NewMemberJoinTimeoutMs = 300_000

// maxPendingMembers bounds a group's pending member IDs; Kafka has no bound. A new ID evicts the
// oldest, so a client that only requests IDs cannot lock others out.
const maxPendingMembers = 10_000

// Config holds the broker configs that a machine uses.
type Config struct {
	InitialRebalanceDelayMs int32 // group.initial.rebalance.delay.ms
	MaxSize                 int   // group.max.size
	OffsetMetadataMaxSize   int   // offset.metadata.max.bytes, counted in UTF-16 code units as Kafka does
	OffsetsRetentionMs      int64 // offsets.retention.minutes, in ms
	OffsetsRetentionCheckMs int64 // offsets.retention.check.interval.ms
	MaxBatchBytes           int   // limits the records of one atomic operation, before compression
	// KeepsIdleOffsets leaves the offsets beyond OffsetsRetentionMs to ExpireIdle.
	KeepsIdleOffsets bool
}

// Machine holds the groups and offsets of one partition of __consumer_offsets.
type Machine struct {
	config func() *Config
	env    Environment

	groups      map[string]group       // only putGroup and removeGroup change it
	shareGroups map[string]*shareGroup // the share groups among groups
	memberBytes int64                  // the sum of the groups' membersUsage
	offsets     offsetStore
	timers      timerheap.Heap[func(*op)]

	retention timer // the next check for expired offsets
}

// New returns an empty machine. Each operation calls config. The machine sees no topics, which is
// enough for classic groups.
func New(config func() *Config) *Machine { return NewWithEnvironment(config, Environment{}) }

// NewWithEnvironment is New for a machine that sees the cluster.
func NewWithEnvironment(config func() *Config, env Environment) *Machine {
	env = env.withDefaults()
	return &Machine{
		config:      config,
		env:         env,
		groups:      map[string]group{},
		shareGroups: map[string]*shareGroup{},
		offsets:     newOffsetStore(env.Topics),
		retention:   timer{Value: (*op).expireOffsets},
	}
}

// An op is an operation in progress: its inputs and the effects so far.
type op struct {
	*Machine
	cfg     *Config
	topics  *Topics
	nowMs   int64
	effects machine.Effects
	journal []func() // undoes tentative changes; see tentative.go
}

func (m *Machine) begin(nowMs int64) *op {
	return &op{Machine: m, cfg: m.config(), topics: m.env.Topics(), nowMs: nowMs}
}

// answer completes a parked request. It ignores the zero token.
func (o *op) answer(t machine.Token, response any) {
	if t != 0 {
		o.effects.Answers = append(o.effects.Answers, machine.Answer{Token: t, Response: response})
	}
}

// writeLive logs a record that the machine's state already reflects.
func (o *op) writeLive(r machine.Record) {
	o.effects.Records = append(o.effects.Records, r)
	o.effects.Live = o.effects.Rollback == nil // a conversion between group types is all or nothing
}

// Loaded starts the timers of the replayed groups.
func (m *Machine) Loaded(nowMs int64) machine.Effects {
	o := m.begin(nowMs)
	for _, id := range sortedKeys(m.groups) {
		m.groups[id].resume(o)
	}
	o.timers.Schedule(&m.retention, nowMs+o.cfg.OffsetsRetentionCheckMs)
	return o.effects
}

// Deadline returns when to call Expire next, in Unix milliseconds.
func (m *Machine) Deadline() (atMs int64, ok bool) { return m.timers.Deadline() }

// Expire runs one timer that is due; false when none is.
func (m *Machine) Expire(nowMs int64) (machine.Effects, bool) {
	t := m.timers.PopDue(nowMs)
	if t == nil {
		return machine.Effects{}, false
	}
	o := m.begin(nowMs)
	t.Value(o)
	return o.effects, true
}

// ClockMoved shifts all timers after a wall-clock jump. Commit timestamps are unchanged.
func (m *Machine) ClockMoved(byMs int64) { m.timers.Shift(byMs) }

// putGroup adds a group, or replaces the one with this id.
func (m *Machine) putGroup(id string, g group) {
	if previous := m.groups[id]; previous != nil {
		previous.usage().countIn(nil)
	}
	g.usage().countIn(&m.memberBytes)
	m.groups[id] = g
	delete(m.shareGroups, id)
	if share, ok := g.(*shareGroup); ok {
		m.shareGroups[id] = share
	}
}

// removeGroup forgets a group and its timers. Its offsets are removed by records of their own.
func (m *Machine) removeGroup(id string) {
	g := m.groups[id]
	if g == nil {
		return
	}
	for _, t := range g.allTimers() {
		m.timers.Cancel(t)
	}
	g.usage().countIn(nil)
	delete(m.groups, id)
	delete(m.shareGroups, id)
}
