package group

import (
	"math"

	"sluice/broker/coordinator/internal/streams"
	"sluice/protocol/logrecord"
)

// StreamsFeature names the cluster feature whose level 1 enables streams groups.
const StreamsFeature = "streams.version"

// StreamsConfig is the effective configuration of one streams group.
type StreamsConfig struct {
	SessionTimeoutMs        int32
	HeartbeatIntervalMs     int32
	AssignmentIntervalMs    int32 // the minimum time between two target assignments
	InitialRebalanceDelayMs int32
	TaskOffsetIntervalMs    int32 // passed on to the members
	AcceptableRecoveryLag   int64 // passed on to the members
	StandbyReplicas         int
	RackAwareTags           []string
	MaxSize                 int
	KeepDescriptions        bool // whether to collect topology descriptions (KIP-1331)
}

// defaultStreamsConfig returns Kafka's defaults.
func defaultStreamsConfig(string) StreamsConfig {
	return StreamsConfig{
		SessionTimeoutMs: 45_000, HeartbeatIntervalMs: 5_000, AssignmentIntervalMs: 1_000, InitialRebalanceDelayMs: 3_000,
		TaskOffsetIntervalMs: 60_000, AcceptableRecoveryLag: 10_000, MaxSize: math.MaxInt32,
	}
}

// streamsGroup is a Kafka Streams application (KIP-1071). Its epochs work like those of a
// consumerGroup, but its members share a topology and are assigned that topology's tasks.
type streamsGroup struct {
	roster[*streamsMember]

	// The recorded state. Only swap changes it.
	current  logrecord.StreamsGroupEpoch
	topology *topology              // never nil
	targets  map[string]streams.Set // by member ID

	// Indexes of the recorded state.
	active counter[streams.Task]
	hosted counter[hostedTask] // in any role

	// The state that a new coordinator starts without.
	initialDelay  timer
	endpointEpoch int32  // rises when an endpoint or the tasks behind it change
	shutdownBy    string // the first member that asked the application to stop
	description   topologyDescription
}

type hostedTask struct {
	streams.Task
	process string
}

// streamsMember is one stream thread.
type streamsMember struct {
	id string
	logrecord.StreamsMember
	streams.Progress

	// Not recorded.
	offsets, endOffsets map[streams.Task]int64 // as last reported
	outdated            bool                   // its last report differed from its assignment
}

func (m *streamsMember) standing() standing {
	return standing{id: m.id, epoch: m.Epoch, previousEpoch: m.PreviousEpoch}
}

func newStreamsGroup(id string) *streamsGroup {
	const none = logrecord.NoTopologyEpoch
	g := &streamsGroup{
		roster: newRoster[*streamsMember](id, typeStreams),
		current: logrecord.StreamsGroupEpoch{
			Epoch: initialGroupEpoch, ValidatedTopologyEpoch: none, StoredDescriptionEpoch: none, FailedDescriptionEpoch: none,
		},
		topology: newTopology(nil),
		targets:  map[string]streams.Set{},
		active:   counter[streams.Task]{},
		hosted:   counter[hostedTask]{},
	}
	g.initialDelay.Value = g.endInitialDelay
	return g
}

func (m *Machine) findStreamsGroup(id string) (*streamsGroup, error) {
	return findGroup[*streamsGroup](m, id, typeStreams)
}

func (g *streamsGroup) status() status {
	return status{kind: typeStreams, state: g.state(), protocolType: "streams", members: len(g.members)}
}

func (g *streamsGroup) state() groupState {
	switch {
	case len(g.members) == 0:
		return stateEmpty
	case g.current.ValidatedTopologyEpoch != g.topology.epoch:
		return stateNotReady
	case g.current.Epoch > g.target.Epoch:
		return stateAssigning
	}
	for _, m := range g.members {
		if !m.Reached(g.target.Epoch) {
			return stateReconciling
		}
	}
	return stateStable
}

func (g *streamsGroup) resume(o *op) {
	sessionTimeoutMs := o.env.Streams(g.id).SessionTimeoutMs
	for _, id := range sortedKeys(g.members) {
		o.timeoutsOf(g, id).joinedAtMs = 0
		o.renewSession(g, id, sessionTimeoutMs)
		if m := g.members[id]; len(m.Revoking) > 0 {
			o.startTimer(&o.timeoutsOf(g, id).revoke, m.RebalanceTimeoutMs)
		}
	}
}

func (g *streamsGroup) allTimers() []*timer { return append(g.memberTimers(), &g.initialDelay) }
