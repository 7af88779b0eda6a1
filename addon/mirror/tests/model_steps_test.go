package tests

// The steps of TestMirrorModel. Each begins and ends with all nodes running.

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket"
	"sluice/addon/bucket/backup"
	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/broker/assembly/broker"
	"sluice/protocol/ext/mirror"
)

// uploads is the virtual time after which a region's bucket has every record.
const uploads = 30 * time.Second

// harm causes one fault for a while, and ends it.
func (m *model) harm() {
	r := []*region{m.primary, m.standby}[m.rng.IntN(2)]
	node := r.IDs()[m.rng.IntN(3)]
	pass := func() { m.Pass(time.Duration(m.rng.IntN(6000)) * time.Millisecond) }
	switch m.rng.IntN(5) {
	case 0:
		m.Logf("restart node %d", node)
		r.Halt(node)
		pass()
		r.start(node)
	case 1:
		m.Logf("isolate node %d", node)
		r.SetIsolated(node, true)
		pass()
		r.SetIsolated(node, false)
	case 2:
		err := r.Node(node).Controls().MoveLeader(m.Context(), "t", m.rng.Int32N(mirrorPartitions), node)
		m.Logf("move a leader to node %d: %v", node, err) // it may be out of sync
	default:
		m.Log("disturb the mirror's requests")
		between := []broker.Fault{{Drop: "before"}, {Drop: "after"}, {DelayMs: 2000}, {API: "Fetch", Error: "NOT_LEADER_OR_FOLLOWER"}}
		f := between[m.rng.IntN(len(between))]
		f.Probability, f.Seed = new(0.5), m.rng.Int64()
		m.primary.disturb(f)
		pass()
		m.primary.disturb()
	}
	pass()
}

// drill may last until the bucket has its records.
func (m *model) drill() {
	m.Log("drill")
	m.stop(mirror.Force)
	m.SendTo("t", m.rng.Int32N(mirrorPartitions), "drill")
	m.SendTo("table", 0, "drill:drill")
	m.Pass(time.Duration(m.rng.Int64N(int64(uploads))))
	m.rejoin()
	m.settle(status.Discards)
	report, err := bucket.Restore(m.Context(), m.standby.Internals(m.standby.IDs()[0]), backup.Request{Repair: true, DryRun: true}, func(string) {})
	m.Must(err)
	m.Equal(report.Missing, "[]")
}

// haltTopic keeps one topic from being copied, and checks the progress of the others.
func (m *model) haltTopic() {
	commit := func() int64 {
		m.source.SendTo("t", 0, "input")
		end := logRanges(m.source, "t")["t"][0].End
		commitOffset(m.source, "g", "t", end)
		return end
	}
	first := commit()
	m.Eventually("the end of earlier faults", func() bool { return committedOffset(m.Cluster, "g", "t") == first })
	var end func()
	switch m.rng.IntN(3) {
	case 0:
		m.Log("create a topic again")
		m.Must(m.source.Admin.DeleteTopic(m.Context(), "scratch"))
		m.source.CreateTopic("scratch", 1)
		end = func() { m.settle(status.Recreated, status.Deleted) }
	case 1:
		m.Log("leave a transaction open")
		open := openTransaction(m.source, "long", "scratch", "open")
		end = func() { m.Must(open.EndTransaction(m.Context(), kgo.TryCommit)) }
	default:
		m.Log("fail the fetches of a topic")
		end = func() { m.primary.disturb() }
		m.primary.disturb(broker.Fault{API: "Fetch", Topic: "scratch", Error: "KAFKA_STORAGE_ERROR"})
		m.Pass(time.Second) // for the fetch in flight
	}
	m.source.SendTo("scratch", 0, "output")
	offset, ends := commit(), logRanges(m.source, "t", "table")
	m.Pass(offsetsFollow)
	m.Equal(committedOffset(m.Cluster, "g", "t"), fmt.Sprint(offset))
	for topic, partitions := range logRanges(m.Cluster, "t", "table") {
		for index, log := range partitions {
			if log.End < ends[topic][index].End {
				m.Fatalf("%s-%d has reached only offset %d of %d", topic, index, log.End, ends[topic][index].End)
			}
		}
	}
	m.Contains(m.supervised().Notes, "scratch")
	end()
}

// chooseLoss also returns the region's nodes, those to strike first. It leaves some copy of each record.
func (m *model) chooseLoss(r *region) (loss, []int32) {
	possible := slices.DeleteFunc(slices.Clone(losses), func(l loss) bool { return l.nodes == 0 && r.restored })
	l, nodes := possible[m.rng.IntN(len(possible))], r.IDs()
	m.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	m.Logf("the cluster of nodes %v loses %s; it is the primary: %v", nodes, l.name, r == m.primary)
	r.awaitReplicas()
	return l, nodes
}

func (m *model) loseOnStandby() {
	l, nodes := m.chooseLoss(m.standby)
	if l == everything {
		m.Pass(uploads)
	}
	m.standby.suffer(l, nodes)
	m.standby.recoverFrom(l, nodes)
	if l != everything {
		m.settle()
		return
	}
	m.create(".*") // a backup has no mirrors
	// If the source has copied a topic in an earlier turn, the copy can keep what they had in common then.
	m.settle(status.Occupied, status.Discards)
}

func (m *model) loseOnPrimary() {
	l, nodes := m.chooseLoss(m.primary)
	if l.nodes > 1 {
		m.endLoad()
	}
	var expected []status.State
	if l.nodes == len(nodes) {
		m.Pass(uploads)
		m.source.SendTo("t", 0, "perhaps only on the standby")
		m.Pass(time.Second)
		expected = []status.State{status.Diverged}
	}
	m.primary.suffer(l, nodes)
	m.primary.recoverFrom(l, nodes)
	m.startLoad()
	if l == everything {
		m.awaitState(status.OtherCluster)
		m.Must(mirrors.Delete(m.Context(), m.Kafka, m.name))
		m.create(".*")
		expected = []status.State{status.Occupied}
	}
	m.settle(expected...)
}

// failOver is endTurn after a loss, from which the old primary recovers only afterwards.
func (m *model) failOver() []status.State {
	m.Logf("%s ends with a failover", m.name)
	l, nodes := m.chooseLoss(m.primary)
	m.endLoad()
	m.Pass(time.Second) // for the last markers
	originals := m.originals()
	m.primary.suffer(l, nodes)
	m.check(m.stop(mirror.Force), originals)
	m.primary.recoverFrom(l, nodes)
	m.fenceWriter()
	if l.nodes == len(nodes) { // a backup lacks the records of scratch
		return []status.State{status.Discards, status.Occupied}
	}
	return []status.State{status.Discards}
}
