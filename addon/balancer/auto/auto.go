// Package auto is the core of automatic balancing: it decides which broker balances, when, and which
// moves of package balance it starts.
//
// The active broker with the lowest ID is in charge. Its Machine works in rounds:
//
//  1. It asks the serving brokers for their log directories, and Decide returns a Round.
//  2. It stores the new move list, and waits until its own metadata has that. The brokers thus throttle
//     a copy from its first byte, and a broker with outdated metadata catches up before it acts.
//  3. It starts those moves whose partitions have not changed meanwhile.
//
// The move list is the only durable state, so a round may stop anywhere, and any broker or controller
// may take over. If two brokers briefly both believe themselves in charge, one can overwrite the
// other's entries; those moves then complete unthrottled, as if an operator had started them.
//
// A Machine is deterministic, and for one goroutine. Its times are monotonic.
package auto

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/topicpartition"
	"sluice/replication/balance"
	"sluice/replication/metadata"
	"sluice/replication/movelist"
)

// Settings are the sluice.balance configs.
type Settings struct {
	Enabled    bool
	IntervalMs int64 // between rounds while nothing happens
	GoneMs     int64 // for how long a broker is fenced before it is gone; negative for never
	Policy     balance.Policy
}

const (
	// transferPollMs is the time between rounds during a transfer, whose end only a round can see.
	transferPollMs = 5000
	// maxObstacles keeps a Status within the size of a config.
	maxObstacles = 10
)

// Machine is one broker's part in balancing. The zero value with Self set is ready to use.
type Machine struct {
	Self int32

	Absences Absences // as of the last Observe
	inCharge *term    // nil on the other brokers
}

// Absences has the time at which a broker first saw each fenced broker so. Every broker keeps them, so a
// change of the one in charge does not restart the wait. A restart only prolongs it.
type Absences map[int32]int64

// Next returns the absences in a newer image. It does not change a.
func (a Absences) Next(image *metadata.Image, nowMs int64) Absences {
	next := Absences{}
	for b := range image.Brokers() {
		if sinceMs, known := a[int32(b.ID)]; b.Fenced && known {
			next[int32(b.ID)] = sinceMs
		} else if b.Fenced {
			next[int32(b.ID)] = nowMs
		}
	}
	return next
}

// term is the state of the broker in charge.
type term struct {
	memory       balance.Memory
	roundMs      int64 // of the last round, or the start of the term
	eager        bool  // the last round had moves, so the next one may have more at once
	pendingBytes int64 // as of the last round
	progressMs   int64 // when a copy was last seen to start, advance or end
	status       balance.Status
}

// Needed reports whether there is anything to follow: balancing is on, or moves remain from when it was.
func Needed(image *metadata.Image, enabled bool) bool {
	return enabled || len(movelist.Read(image)) > 0
}

// Observe follows the metadata.
func (m *Machine) Observe(image *metadata.Image, s Settings, nowMs int64) {
	if !Needed(image, s.Enabled) {
		*m = Machine{Self: m.Self}
		return
	}
	m.Absences = m.Absences.Next(image, nowMs)
	switch {
	case !m.isInCharge(image):
		m.inCharge = nil
	case m.inCharge == nil: // the first round waits an interval, while a starting cluster assembles
		m.inCharge = &term{roundMs: nowMs, progressMs: nowMs, status: balance.Status{InCharge: true}}
	}
}

func (m *Machine) isInCharge(image *metadata.Image) bool {
	serving := Serving(image)
	return len(serving) > 0 && serving[0] == m.Self
}

// Due reports whether this broker should run a round now. It follows Observe.
func (m *Machine) Due(image *metadata.Image, s Settings, nowMs int64) bool {
	t := m.inCharge
	if t == nil {
		return false
	}
	list, elapsedMs := movelist.Read(image), nowMs-t.roundMs
	if t.status.Error != "" { // do not hammer a controller that refuses
		return elapsedMs >= s.IntervalMs
	}
	return t.eager || elapsedMs >= s.IntervalMs || slices.ContainsFunc(list, func(e movelist.Entry) bool {
		if e.Transfer {
			return elapsedMs >= transferPollMs
		}
		return !owns(list, e.ID, partitionIn(image, e.ID))
	})
}

// Round is what the broker in charge is to do.
type Round struct {
	// Record stores the move list. It is nil if that is unchanged.
	Record *kmsg.IncrementalAlterConfigsRequest

	list  movelist.List
	moves []balance.Move // one without Replicas cancels
	image *metadata.Image
}

// Decide plans a round. The image must be no older than the responses, and Due must have been true.
func (m *Machine) Decide(image *metadata.Image, dirs LogDirs, s Settings, nowMs int64) Round {
	t := m.inCharge
	t.roundMs = nowMs
	t.status.Error = ""
	t.status.Gone = m.gone(image, s, nowMs)
	cluster := clusterOf(image, dirs)
	t.status.MarkGone(&cluster)
	t.memory.Update(&cluster, nowMs)

	before := movelist.Read(image)
	r := Round{image: image, list: unfinished(before, image, &cluster)}
	s.Policy.Hold = holdFor(&cluster, r.list)
	plan := balance.Next(cluster, s.Policy)
	if plan.Paused { // the last broker to return from an outage gets the full time too
		for id := range m.Absences {
			m.Absences[id] = nowMs
		}
	}
	stalls := balance.Stalls(cluster, func(b balance.Broker) bool { return b.State == balance.Gone && !plan.Paused })
	obstacles := append(plan.Obstacles, r.cancelHopeless(stalls)...)
	if s.Enabled {
		r.add(plan.Moves)
	}

	changed := !slices.Equal(before, r.list)
	if changed {
		r.Record = storing(r.list)
	}
	if changed || len(r.list) == 0 || plan.Pending < t.pendingBytes {
		t.progressMs = nowMs
	}
	t.pendingBytes = plan.Pending
	t.eager = len(r.moves) > 0
	t.status.Moving, t.status.StalledMs = countPartitions(r.list), nowMs-t.progressMs
	t.status.Policy.Hold, t.status.Waiting, t.status.Paused = s.Policy.Hold, plan.Waiting, plan.Paused
	t.status.Obstacles = obstacles[:min(len(obstacles), maxObstacles)]
	return r
}

// Failed notes that a round did not complete.
func (m *Machine) Failed(err error) {
	if m.inCharge != nil {
		m.inCharge.status.Error = err.Error()
	}
}

// Status returns the outcome of the last round. Of the policy, it sets only Hold.
func (m *Machine) Status() balance.Status {
	if m.inCharge == nil {
		return balance.Status{}
	}
	return m.inCharge.status
}

func (m *Machine) gone(image *metadata.Image, s Settings, nowMs int64) (gone []int32) {
	for _, id := range slices.Sorted(maps.Keys(m.Absences)) {
		b, registered := image.Broker(metadata.BrokerID(id))
		if registered && b.Fenced && s.GoneMs >= 0 && nowMs-m.Absences[id] >= s.GoneMs {
			gone = append(gone, id)
		}
	}
	return gone
}

// stateOf returns Gone for a broker that is not registered.
func stateOf(c *balance.Cluster, id int32) balance.State {
	if at := slices.IndexFunc(c.Brokers, func(b balance.Broker) bool { return b.ID == id }); at >= 0 {
		return c.Brokers[at].State
	}
	return balance.Gone
}

// unfinished returns the entries whose copies go on. A broker that is down resumes its transfers.
func unfinished(l movelist.List, image *metadata.Image, c *balance.Cluster) movelist.List {
	copying := c.Copying()
	return slices.DeleteFunc(slices.Clone(l), func(e movelist.Entry) bool {
		if e.Transfer {
			return !copying[e.ID] && stateOf(c, e.Broker) != balance.Down
		}
		return !owns(l, e.ID, partitionIn(image, e.ID))
	})
}

func countPartitions(l movelist.List) int {
	seen := map[topicpartition.Name]bool{}
	for _, e := range l {
		seen[e.ID] = true
	}
	return len(seen)
}

// holdFor gives way to an operator who is moving replicas.
func holdFor(c *balance.Cluster, own movelist.List) string {
	others := c.Copying()
	for _, e := range own {
		delete(others, e.ID)
	}
	if len(others) == 0 {
		return ""
	}
	first := slices.MinFunc(slices.Collect(maps.Keys(others)), topicpartition.Name.Compare)
	return fmt.Sprintf("somebody else is moving %s, so the load is not evened out", first)
}

// cancelHopeless cancels the balancer's reassignments that will never complete, so that the next round
// can plan those partitions again. It describes those that it must leave to an operator.
func (r *Round) cancelHopeless(stalls []balance.Stall) (obstacles []string) {
	for _, s := range stalls {
		switch {
		case s.Cancel && owns(r.list, s.ID, partitionIn(r.image, s.ID)):
			r.moves = append(r.moves, s.Cancellation())
		case s.Hopeless:
			obstacles = append(obstacles, s.String())
		}
	}
	return obstacles
}

// add takes as many of the moves as the move list has room for.
func (r *Round) add(moves []balance.Move) {
	bytes := len(r.list.String())
	for i := range moves {
		entries := entriesOf(&moves[i])
		bytes += len(",") + len(entries.String())
		if bytes > movelist.MaxBytes {
			return
		}
		r.list = append(r.list, entries...)
		r.moves = append(r.moves, moves[i])
	}
}

// Recorded reports whether the metadata has the round's move list.
func (r *Round) Recorded(image *metadata.Image) bool {
	return slices.Equal(movelist.Read(image), r.list)
}

// Moves returns the moves to start, given the metadata that has recorded the round.
func (m *Machine) Moves(r Round, image *metadata.Image) []balance.Move {
	if !m.isInCharge(image) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.moves), func(move balance.Move) bool {
		planned, _ := r.image.Topic(move.Topic)
		now, exists := image.Topic(move.Topic)
		return !exists || now.ID != planned.ID || now.Partitions[move.Partition].PartitionEpoch != planned.Partitions[move.Partition].PartitionEpoch
	})
}
