package tests

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
	"sluice/internal/addon/mirror/mirroring"
	"sluice/internal/addon/mirror/mirrors"
	"sluice/internal/addon/mirror/status"
	"sluice/internal/brokertest"
	"sluice/internal/contract/mirror"
)

var (
	mirrorSeeds     = flag.Int("mirror.seeds", 1, "how many seeds each model of the mirror plays")
	mirrorFirstSeed = flag.Int("mirror.first", 2, "its first seed")
)

const mirrorPartitions = 3

// TestMirrorModel mirrors between two clusters of three nodes, with faults on both and between them, and
// switches over, back, and over again. The invariants:
//
//   - Each committed record of a copy is the source's at that offset, and none is missing before it.
//   - After a planned stop the copy lacks nothing, and the group has the source's last offset.
//   - After any stop the topic takes writes, and every acknowledged one is in the log once.
func TestMirrorModel(t *testing.T) {
	for seed := *mirrorFirstSeed; seed < *mirrorFirstSeed+*mirrorSeeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			runMirror(t, 3, func(l mirrorLink) {
				rng := rand.New(rand.NewPCG(uint64(seed), 0))
				l.source.CreateTopic("t", mirrorPartitions)
				if seed%2 == 0 { // a distant source gets several lanes
					l.Must(l.source.Controls.AddFault(broker.Fault{ClientID: mirroring.ClientID, DelayMs: 30}))
				}
				for turn := range 3 {
					l.name = fmt.Sprint("turn", turn)
					(&mirrorTurn{mirrorLink: l, rng: rng}).play()
					l = l.back()
				}
			}, func(source, destination *broker.Config) {
				source.Overrides["min.insync.replicas"], destination.Overrides["min.insync.replicas"] = "2", "2"
			})
		})
	}
}

// mirrorTurn is one mirror from its creation to its stop.
type mirrorTurn struct {
	mirrorLink
	rng *rand.Rand

	mu    sync.Mutex
	acked map[string]int // how often each acknowledged value is in the source
}

func (m *mirrorTurn) play() {
	m.acked = map[string]int{}
	load, endLoad := context.WithCancel(m.Context())
	var writers sync.WaitGroup
	defer writers.Wait()
	defer endLoad()
	for id := range 3 {
		rng := rand.New(rand.NewPCG(m.rng.Uint64(), 0))
		writers.Go(func() { m.write(load, id, rng) })
	}
	m.create("t")
	m.await("the topic", func(now mirrors.Mirror) bool {
		if now.State == status.Discards {
			m.accept(now)
			m.harm() // during the rewind
		}
		return len(now.Partitions) == mirrorPartitions && now.State == status.Running
	})
	for range 6 {
		m.harm()
	}

	goal := mirror.Force
	if m.rng.IntN(2) == 0 {
		goal = mirror.Stop
		endLoad()
		writers.Wait()
		commitOffset(m.source, "g", "t", logRanges(m.source, "t")["t"][0].End)
	}
	m.change(mirrors.Change{Goal: goal})
	m.harm()
	m.harm()
	stopped := m.awaitState(status.Stopped)
	endLoad()
	writers.Wait()
	m.check(stopped)
}

// write produces until ctx ends. Writer 0 uses transactions, and aborts some.
func (m *mirrorTurn) write(ctx context.Context, id int, rng *rand.Rand) {
	options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if id == 0 {
		options = append(options, kgo.TransactionalID("writer"))
	}
	producer := m.source.Client(options...)
	defer producer.Close()
	for n := 0; ctx.Err() == nil; n++ {
		if id == 0 && producer.BeginTransaction() != nil {
			return
		}
		var records []*kgo.Record
		for i := range 1 + rng.IntN(4) {
			records = append(records, &kgo.Record{Topic: "t", Partition: rng.Int32N(mirrorPartitions), Value: fmt.Appendf(nil, "%s/%d/%d/%d", m.name, id, n, i)})
		}
		for _, result := range producer.ProduceSync(m.Context(), records...) {
			m.mu.Lock()
			if result.Err == nil {
				m.acked[fmt.Sprintf("%q", result.Record.Value)] = 0
			}
			m.mu.Unlock()
		}
		m.Pass(time.Duration(rng.IntN(1500)) * time.Millisecond)
		if id == 0 && producer.EndTransaction(m.Context(), rng.IntN(3) > 0) != nil {
			return
		}
	}
}

// harm causes one fault for a while, and ends it.
func (m *mirrorTurn) harm() {
	c := []*brokertest.Cluster{m.source, m.Cluster}[m.rng.IntN(2)]
	node, ctx := 1+m.rng.Int32N(3), m.Context()
	pass := func() { m.Pass(time.Duration(m.rng.IntN(6000)) * time.Millisecond) }
	switch m.rng.IntN(5) {
	case 0:
		m.Must(c.Controls.StopNode(ctx, node))
		pass()
		m.Must(c.Controls.StartNode(ctx, node))
	case 1:
		m.Must(c.Controls.IsolateNode(ctx, node))
		pass()
		m.Must(c.Controls.HealNode(ctx, node))
	case 2:
		_ = c.Controls.MoveLeader(ctx, "t", m.rng.Int32N(mirrorPartitions), node) // it may be out of sync
	default:
		between := []broker.Fault{{Drop: "before"}, {Drop: "after"}, {DelayMs: 2000}, {API: "Fetch", Error: "NOT_LEADER_OR_FOLLOWER"}}
		f := between[m.rng.IntN(len(between))]
		f.ClientID, f.Probability, f.Seed = mirroring.ClientID, new(0.5), m.rng.Int64()
		added, err := m.source.Controls.AddFault(f)
		m.Must(err)
		pass()
		m.Must(m.source.Controls.RemoveFault(added.ID))
	}
	pass()
}

func (m *mirrorTurn) check(stopped mirrors.Mirror) {
	for _, p := range stopped.Partitions {
		theirs, ours := recordsByOffset(m.source, "t", p.Index), recordsByOffset(m.Cluster, "t", p.Index)
		for _, text := range theirs {
			var key, value string
			if _, err := fmt.Sscanf(text, "%q:%q", &key, &value); err != nil {
				m.Fatal(text, err)
			}
			if _, acked := m.acked[fmt.Sprintf("%q", value)]; acked {
				m.acked[fmt.Sprintf("%q", value)]++
			}
		}
		if !stopped.Switch.Forced && int64(len(theirs)) != p.End {
			m.Fatalf("%s: partition %d has stopped at %d of %d", m.name, p.Index, p.End, len(theirs))
		}
		if markers := int64(len(ours)) - p.End; markers > int64(p.Aborted)+1 {
			m.Fatalf("%s: partition %d has %d records after its stop", m.name, p.Index, markers)
		}
		afterStop := func(offset int64, _ string) bool { return offset >= p.End }
		maps.DeleteFunc(theirs, afterStop)
		maps.DeleteFunc(ours, afterStop)
		if !maps.Equal(theirs, ours) || int64(len(ours)) != p.End {
			m.Fatalf("%s: partition %d differs:\nsource %v\ncopy   %v", m.name, p.Index, theirs, ours)
		}
	}
	for value, count := range m.acked {
		if count != 1 {
			m.Fatalf("%s: the acknowledged %s is in the log %d times", m.name, value, count)
		}
	}
	if len(m.acked) == 0 {
		m.Fatalf("%s: the source has taken no record", m.name)
	}
	if !stopped.Switch.Forced {
		m.Equal(committedOffset(m.Cluster, "g", "t"), fmt.Sprint(committedOffset(m.source, "g", "t")))
	}
	// A transaction that the old source's coordinator still has would otherwise reach into the next turn.
	m.Must(m.source.Client(kgo.TransactionalID("writer")).ProducerID(m.Context()))
	m.Pass(5 * time.Second)
}
