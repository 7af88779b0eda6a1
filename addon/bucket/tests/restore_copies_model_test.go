package tests

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var copySeeds = flag.Uint64("copies.seeds", 1, "number of seeds for TestCopies_Model")

// copyModel is what a compacted partition must hold.
type copyModel struct {
	*restoreWorld
	random    *rand.Rand
	committed []*kgo.Record // in any order
	backedUp  int64         // the last stable offset before the last complete backup
	producer  *kgo.Client   // transactional; nil until it is needed in this cluster
	open      []*kgo.Record // of its open transaction
	written   int
}

// TestCopies_Model checks that a restore gives the keys, values and offsets that the partition had at
// some offset, which is at least that of the last complete backup.
func TestCopies_Model(t *testing.T) {
	t.Parallel()
	for seed := range *copySeeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			runRestore(t, 3, func(w *restoreWorld) {
				m := &copyModel{restoreWorld: w, random: rand.New(rand.NewPCG(seed, 0))}
				// With rare backups, compaction removes tombstones that no copy has seen.
				w.Must(w.Admin.AlterBrokerConfigs(w.Context(), []kadm.AlterConfig{
					{Name: "sluice.tiered.state.interval.ms", Value: new(fmt.Sprint(copyInterval.Milliseconds()))},
					{Name: "log.cleaner.backoff.ms", Value: new("100")},
				}))
				w.apply("topics: [{name: t, configs: {" + compacted + ", " + eagerly + "}}]")
				w.sleep(10 * time.Second)
				steps := []func(){m.write, m.write, m.write, m.forget, m.forget, m.transact, m.transact, m.endTransaction, m.pause, m.pause, m.backUp, m.moveLeader, m.handOver}
				for range 3 {
					for range 15 {
						steps[m.random.IntN(len(steps))]()
					}
					m.loseAndRestore()
				}
			})
		})
	}
}

const copyInterval = 4 * time.Second

func (m *copyModel) produceWith(client *kgo.Client) (records []*kgo.Record) {
	for range 1 + m.random.IntN(6) {
		m.written++
		pair := fmt.Sprintf("k%c=%d", 'a'+m.random.IntN(20), m.written)
		if m.random.IntN(3) == 0 {
			pair = pair[:2]
		}
		r, err := client.ProduceSync(m.Context(), keyed("t", 0, pair)).First()
		m.Must(err)
		records = append(records, r)
	}
	return records
}

func (m *copyModel) write() { m.committed = append(m.committed, m.produceWith(m.Kafka)...) }

// forget deletes a key, and makes the cleaner run until it has removed the tombstone.
func (m *copyModel) forget() {
	keys := slices.Sorted(maps.Keys(latestValues(m.committed)))
	if len(keys) == 0 {
		return
	}
	filler := "filler=" + strings.Repeat("x", 200)
	for _, pair := range []string{keys[m.random.IntN(len(keys))], filler, filler, filler, filler} {
		r, err := m.Kafka.ProduceSync(m.Context(), keyed("t", 0, pair)).First()
		m.Must(err)
		m.committed = append(m.committed, r)
		m.sleep(200 * time.Millisecond)
	}
}

func (m *copyModel) transact() {
	if m.producer == nil {
		m.producer = m.client(kgo.TransactionalID("p"), kgo.TransactionTimeout(15*time.Minute))
	}
	if m.open == nil {
		m.Must(m.producer.BeginTransaction())
	}
	m.open = append(m.open, m.produceWith(m.producer)...)
	if m.random.IntN(3) > 0 {
		m.endTransaction()
	}
}

func (m *copyModel) endTransaction() {
	if m.open == nil {
		return
	}
	commit := m.random.IntN(2) == 0
	m.Must(m.producer.EndTransaction(m.Context(), kgo.TransactionEndTry(commit)))
	if commit {
		m.committed = append(m.committed, m.open...)
	}
	m.open = nil
}

func (m *copyModel) pause() { m.sleep(time.Duration(m.random.Int64N(int64(copyInterval)))) }

func (m *copyModel) backUp() {
	ends, err := m.Admin.ListCommittedOffsets(m.Context(), "t")
	m.Must(err)
	m.sleep(3 * copyInterval)
	m.backedUp = max(m.backedUp, ends["t"][0].Offset)
}

func (m *copyModel) moveLeader() {
	m.Must(m.Controls.MoveLeader(m.Context(), "t", 0, 1+m.random.Int32N(3)))
}

// handOver lets broker 2 upload for a while.
func (m *copyModel) handOver() {
	m.Must(m.Controls.StopNode(m.Context(), 1))
	m.write()
	m.pause()
	m.pause()
	m.Must(m.Nodes[0].Controls().StartNode(m.Context(), 1))
	m.sleep(time.Second)
}

func (m *copyModel) loseAndRestore() {
	if m.producer != nil {
		m.producer.Close()
	}
	m.producer, m.open = nil, nil
	m.loseDisks(3)
	m.Equal(m.verifyCopies(), "[]")
	m.Equal(m.restore().Failures, "[]")
	m.moveLeader()
	restored, end := m.log("t", 0)
	if end < m.backedUp {
		m.Fatalf("the partition ends at %d, and was backed up to %d", end, m.backedUp)
	}
	m.backedUp = end
	m.committed = slices.DeleteFunc(m.committed, func(r *kgo.Record) bool { return r.Offset >= end })
	m.Equal(latestValues(restored), fmt.Sprint(latestValues(m.committed)))
}

// latestValues returns the OFFSET:VALUE of each key that has one.
func latestValues(records []*kgo.Record) map[string]string {
	slices.SortFunc(records, func(a, b *kgo.Record) int { return int(a.Offset - b.Offset) })
	values := map[string]string{}
	for _, r := range records {
		values[string(r.Key)] = fmt.Sprintf("%d:%s", r.Offset, r.Value)
		if r.Value == nil {
			delete(values, string(r.Key))
		}
	}
	return values
}
