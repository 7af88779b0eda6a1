package tests

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/internal/retry"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/topicpartition"
)

var (
	mirrorSeeds     = flag.Int("mirror.seeds", 1, "how many seeds each model of the mirror plays")
	mirrorFirstSeed = flag.Int("mirror.first", 2, "its first seed")
)

const mirrorPartitions = 3

// TestMirrorModel has two clusters of three nodes, each with a bucket, and switches over, back, and over
// again. Faults, drills, halted topics and losses with their recoveries come in any order. The invariants:
//
//   - Each committed record of a copy is the source's at that offset, and none is missing before it.
//   - After a planned stop the copy lacks nothing, and the group has the source's last offset.
//   - After any stop the topic takes writes, and every acknowledged one is in the log once.
//   - A fault in one topic delays neither the records nor the offsets of another.
//   - The mirror asks the operator only after a step that can have lost records.
//   - What a mirror has discarded is no loss to `recover`.
//
// A seed fixes the order of the steps, but not that of the nodes' goroutines.
func TestMirrorModel(t *testing.T) {
	t.Parallel()
	seeds := []int{16} // loses the standby's data disks just after a rewind
	for i := range *mirrorSeeds {
		seeds = append(seeds, *mirrorFirstSeed+i)
	}
	slices.Sort(seeds)
	for _, seed := range slices.Compact(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { playModel(t, seed) })
		})
	}
}

func playModel(t *testing.T, seed int) {
	m := &model{rng: rand.New(rand.NewPCG(uint64(seed), 0)), endLoad: func() {}}
	defer func() { m.endLoad() }()
	delayMs := []int32{30, 0}[seed%2] // a distant source gets several connections
	m.primary, m.standby = newRegions(t, delayMs)
	m.primary.CreateTopic("t", mirrorPartitions, "remote.storage.enable=true")
	m.primary.CreateTopic("table", 1, "cleanup.policy=compact")
	m.primary.CreateTopic("scratch", 1)

	const turns = 3
	steps := append(slices.Repeat([]func(){m.harm}, 8), m.drill, m.haltTopic, m.loseOnPrimary, m.loseOnStandby)
	m.rng.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	var expected []status.State
	for turn, some := range slices.Collect(slices.Chunk(steps, len(steps)/turns)) {
		m.mirrorLink = mirrorLink{m.standby.Cluster, m.primary.Cluster, fmt.Sprint("turn", turn)}
		m.acked = map[string]int{}
		m.startLoad()
		m.create(".*")
		m.settle(expected...)
		for _, step := range some {
			step()
		}
		expected = m.endTurn()
		m.primary, m.standby = m.standby, m.primary
	}
}

// model has the mirror of the current turn. Topic t is tiered, table is in the backup, and scratch is neither.
type model struct {
	mirrorLink
	primary, standby *region
	rng              *rand.Rand
	endLoad          func() // returns when the writers have ended; harmless twice
	written          atomic.Int64

	mu    sync.Mutex
	acked map[string]int // how often each value that the primary has acknowledged in this turn is in its log
}

func (m *model) startLoad() {
	m.endLoad()
	load, cancel := context.WithCancel(m.Context())
	var writers sync.WaitGroup
	m.endLoad = func() {
		cancel()
		writers.Wait()
	}
	for id := range 3 {
		options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())}
		if id == 0 {
			options = append(options, kgo.TransactionalID("writer"))
		}
		producer, rng := m.source.Client(options...), rand.New(rand.NewPCG(m.rng.Uint64(), 0))
		writers.Go(func() { m.write(load, producer, id == 0, rng) })
	}
}

// settle takes the next step of each expected state, until the copies have all that the source has now.
func (m *model) settle(expected ...status.State) {
	m.Helper()
	ends := logRanges(m.source, "t", "table", "scratch")
	lags := func(p status.Partition) bool {
		return p.State != status.Running || p.End < ends[p.Topic][p.Index].End || p.End > p.SourceEnd
	}
	m.await("the copies", func(now mirrors.Mirror) bool {
		for _, f := range now.Failures() {
			if f.State.NeedsOperator() && !slices.Contains(expected, f.State) {
				m.Fatalf("%s is %s: %s", f.Subject, f.State, f.Detail)
			}
		}
		switch {
		case len(now.Losses()) > 0:
			m.Logf("accept %v", now.Losses())
			m.accept(now)
			m.harm() // during the rewind
		case now.State == status.Occupied || now.State == status.Recreated:
			m.copyAnew(now.Failures()[0])
		}
		return now.State == status.Running && len(now.Partitions) == mirrorPartitions+2 && !slices.ContainsFunc(now.Partitions, lags)
	})
	m.Set(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
}

func (m *model) copyAnew(f status.Problem) {
	m.Logf("delete the copy of %s: %s", f.Subject, f.Detail)
	topic, _, _ := strings.Cut(strings.TrimPrefix(f.Subject, "topic "), "-")
	m.Must(m.Admin.DeleteTopic(m.Context(), topic))
	m.await("the deletion", func(now mirrors.Mirror) bool { return !slices.Contains(now.Failures(), f) })
}

// endTurn switches over, and returns the states that the way back may meet.
func (m *model) endTurn() (expected []status.State) {
	goal := mirror.Force
	switch m.rng.IntN(3) {
	case 0:
		return m.failOver()
	case 1:
		expected = []status.State{status.Discards}
	default:
		goal = mirror.Stop
		m.endLoad()
		commitOffset(m.source, "g", "t", logRanges(m.source, "t")["t"][0].End)
	}
	m.Logf("%s ends with the goal %s", m.name, goal)
	m.change(mirrors.Change{Goal: goal})
	m.harm()
	m.harm()
	stopped := m.awaitState(status.Stopped)
	m.endLoad()
	m.check(stopped, m.originals())
	m.fenceWriter()
	return expected
}

// fenceWriter ends a transaction that the old source's coordinator still has. Its timeout would otherwise
// append an abort marker in a later turn.
func (m *model) fenceWriter() {
	m.Must(m.source.Client(kgo.TransactionalID("writer")).ProducerID(m.Context()))
	m.Pass(5 * time.Second)
}

// write produces until ctx ends. With transactions, it aborts some.
func (m *model) write(ctx context.Context, producer *kgo.Client, transactional bool, rng *rand.Rand) {
	defer producer.Close()
	for ctx.Err() == nil {
		if transactional && producer.BeginTransaction() != nil {
			return
		}
		// The client requests its ID under a mutex. If it did so for two brokers at once, one would wait for
		// that mutex, and virtual time would stop.
		err := retry.Policy{First: time.Second, Max: time.Second}.Do(ctx, nil, func() error {
			_, _, err := producer.ProducerID(m.Context())
			return err
		})
		if err != nil {
			return
		}
		var records []*kgo.Record
		for range 1 + rng.IntN(4) {
			value := fmt.Append(nil, m.written.Add(1))
			r := &kgo.Record{Topic: "t", Partition: rng.Int32N(mirrorPartitions), Key: value, Value: value}
			if !transactional && rng.IntN(4) == 0 {
				r.Topic, r.Partition = "table", 0
			}
			records = append(records, r)
		}
		for _, result := range producer.ProduceSync(m.Context(), records...) {
			m.mu.Lock()
			if result.Err == nil {
				m.acked[string(result.Record.Value)] = 0
			}
			m.mu.Unlock()
		}
		m.Pass(time.Duration(rng.IntN(3000)) * time.Millisecond)
		if transactional && producer.EndTransaction(m.Context(), rng.IntN(3) > 0) != nil {
			return
		}
	}
}

// original is a partition of the primary.
type original struct {
	records map[int64]string
	end     int64
}

func (m *model) originals() map[topicpartition.Name]original {
	all := map[topicpartition.Name]original{}
	for topic, partitions := range logRanges(m.source, "t", "table", "scratch") {
		for index, log := range partitions {
			all[topicpartition.Of(topic, index)] = original{recordsByOffset(m.source, topic, index), log.End}
		}
	}
	return all
}

func (m *model) check(stopped mirrors.Mirror, originals map[topicpartition.Name]original) {
	for _, p := range stopped.Partitions {
		at := topicpartition.Of(p.Topic, p.Index)
		theirs, ours := originals[at].records, recordsByOffset(m.Cluster, p.Topic, p.Index)
		for _, text := range theirs {
			var key, value string
			m.Must(fmt.Sscanf(text, "%q:%q", &key, &value))
			if _, acked := m.acked[value]; acked {
				m.acked[value]++
			}
		}
		if !stopped.Switch.Forced && originals[at].end != p.End {
			m.Fatalf("%s: %s has stopped at %d of %d", m.name, at, p.End, originals[at].end)
		}
		if markers := logRanges(m.Cluster, p.Topic)[p.Topic][p.Index].End - p.End; markers > int64(p.Aborted)+1 {
			m.Fatalf("%s: %s has %d records after its stop at %d: %v", m.name, at, markers, p.End, ours)
		}
		ignored := func(offset int64, text string) bool {
			return offset >= p.End || p.Topic == "table" && strings.HasSuffix(text, "control true") // a backup has no markers
		}
		maps.DeleteFunc(theirs, ignored)
		maps.DeleteFunc(ours, ignored)
		same := func(a, b string) bool {
			content, _, _ := strings.Cut(a, " by ")
			return a == b || p.Topic == "table" && strings.HasPrefix(b, content+" by ") // nor producers
		}
		if !maps.EqualFunc(theirs, ours, same) || p.Topic == "t" && int64(len(ours)) != p.End {
			m.Fatalf("%s: %s differs:\nsource %v\ncopy   %v", m.name, at, theirs, ours)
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
}
