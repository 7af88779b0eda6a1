package scrub

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/storage/compact"
	"sluice/storage/partlog"
)

// member is a node with a compacted log, whose scrubber compares it with one other's.
type member struct {
	*node
	id        metadata.BrokerID
	other     *member
	cleanedTo int64
	cleanedMs int64
	swaps     []int64
	// compactedTo is set by tests whose log is a copy of a compacted one.
	compactedTo int64

	absent []metadata.BrokerID // the partition's further replicas, which are down

	outOfSync, reassigned bool
	onFetch               func(offset int64) // runs before this member responds
}

func members(t *testing.T) (a, b *member) {
	a, b = &member{node: newNode(t, 400, nil), id: 1}, &member{node: newNode(t, 400, nil), id: 2}
	a.other, b.other = b, a
	for _, m := range []*member{a, b} {
		m.config.Compact = true
		m.scrubber.options.Replicas = func() []Replica { return []Replica{m} }
		m.scrubber.options.Request = m.other.respond
	}
	return a, b
}

func (m *member) Broker() metadata.BrokerID  { return m.id }
func (m *member) Peers() []metadata.BrokerID { return []metadata.BrokerID{m.other.id} }
func (m *member) HighWatermark() int64       { return m.log.LogEndOffset() }
func (m *member) CompactedTo() int64         { return max(m.cleanedTo, m.compactedTo) }
func (m *member) KeepFrom() int64            { return math.MaxInt64 }

func (m *member) Assignment() []metadata.BrokerID {
	if m.other.reassigned {
		return []metadata.BrokerID{m.id}
	}
	return append(m.absent, m.id, m.other.id)
}

func (m *member) ComparesWith() ([]metadata.BrokerID, bool) {
	if m.outOfSync || m.other.reassigned {
		return nil, m.config.Compact
	}
	return m.Peers(), m.config.Compact
}

func (m *member) Swap(removedTo, _ int64, swap func() error) error {
	m.swaps = append(m.swaps, removedTo)
	return swap()
}

// respond serves one batch at a time.
func (m *member) respond(ctx context.Context, _ metadata.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	if m.down {
		return nil, errors.New("connection refused")
	}
	fetch, ok := request.(*kmsg.FetchRequest)
	if !ok {
		listed := []kmsg.ListOffsetsResponseTopicPartition{{Offset: m.log.LogStartOffset()}}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: listed}}}, nil
	}
	offset := fetch.Topics[0].Partitions[0].FetchOffset
	if m.onFetch != nil {
		m.onFetch(offset)
	}
	page, err := readCommitted(m, offset)
	if fetch.IsolationLevel == 0 {
		page.Batches, _, err = local(m.log)(ctx, offset)
	}
	p := kmsg.FetchResponseTopicPartition{LogStartOffset: page.LogStartOffset, LastStableOffset: page.LastStableOffset, HighWatermark: page.HighWatermark}
	if err != nil {
		p.ErrorCode = kerr.OffsetOutOfRange.Code
	}
	if len(page.Batches) > 0 {
		p.RecordBatches = page.Batches[:record.SizeOf(page.Batches)]
	}
	for id, firsts := range page.Aborted {
		for _, first := range firsts {
			p.AbortedTransactions = append(p.AbortedTransactions, kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: int64(id), FirstOffset: first})
		}
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}}, nil
}

// write appends a record as the leader. "commit" and "abort" are markers, and an empty value is a tombstone.
func (m *member) write(producer record.ProducerID, key, value string) {
	o, r := record.Unattributed(), record.Record{Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	if key == "commit" || key == "abort" {
		r, o.Control = record.ControlRecord(record.EndTxnMarker{Commit: key == "commit"}, 0), true
	}
	if producer > 0 {
		o.ProducerID, o.ProducerEpoch, o.Transactional = producer, 0, true
	}
	b, err := record.NewBuilder(o).Add(r).Build()
	m.must(err)
	_, err = m.log.AppendAsLeader(b, 3, partlog.Coordinator, 0)
	m.must(err)
}

func (m *member) fill(records int) {
	for range records {
		m.write(0, "filler", "v")
	}
}

// follow copies the other's log from this one's end on, as a follower that knows nothing of compaction does.
func (m *member) follow() {
	for m.log.LogEndOffset() < m.other.log.LogEndOffset() {
		batches, _, err := local(m.other.log)(m.t.Context(), m.log.LogEndOffset())
		m.must(err)
		_, err = m.log.AppendAsFollower(batches, 0)
		m.must(err)
	}
}

// compact runs the cleaner a number of times. Each is long enough after the last for tombstones to expire.
func (m *member) compact(times int) {
	for range times {
		m.cleanedMs += 10
		candidate, err := compact.Assess(compact.StateOf(m.log, m.HighWatermark(), m.cleanedTo), compact.Policy{MaxLagMs: math.MaxInt64}, m.cleanedMs)
		m.must(errors.Join(err, m.log.Flush()))
		m.cleanedTo, _, err = (&compact.Cleaner{Pace: func(int) error { return nil }}).Clean(compact.Task{
			Log: m.log, Candidate: candidate, HighWatermark: m.HighWatermark(), NowMs: m.cleanedMs, DeleteRetentionMs: 1,
			SegmentBytes: 1, IndexIntervalBytes: 150, MapBytes: 1 << 16, LoadFactor: 0.9,
		})
		m.must(err)
	}
}

// table returns the offset of each key's value, and the last stable offset. It does not use package compare.
func (m *member) table() map[string]int64 {
	stable := m.log.LastStableOffset(m.HighWatermark())
	table := map[string]int64{"the last stable offset": stable}
	batches, _ := m.served()
	for i, b := range batches {
		ended := slices.IndexFunc(batches[i:], func(x record.Batch) bool { return x.IsControl() && x.ProducerID() == b.ProducerID() })
		if b.IsControl() || b.BaseOffset() >= stable || b.IsTransactional() && !m.commits(batches[i+ended]) {
			continue
		}
		for r, err := range b.Records(0) {
			m.must(err)
			table[string(r.Key)] = r.Offset
			if r.Value == nil {
				delete(table, string(r.Key))
			}
		}
	}
	return table
}

func (m *member) commits(marker record.Batch) (commit bool) {
	for r, err := range marker.Records(0) {
		m.must(err)
		control, err := record.ParseControl(r)
		m.must(err)
		commit = control.(record.EndTxnMarker).Commit
	}
	return commit
}

func (m *member) wantDiverged(want ...Divergence) {
	m.t.Helper()
	if got := m.scrubber.Stats().Diverged; !slices.Equal(got, want) {
		m.t.Fatalf("diverged: %+v, want %+v; log: %v", got, want, m.logged.All())
	}
}

func (m *member) writeAtRandom(r *rand.Rand, records int) {
	for range records {
		producer, key := record.ProducerID(r.IntN(3)), fmt.Sprint(r.IntN(12))
		if producer > 0 && r.IntN(2) == 0 {
			key = []string{"commit", "abort"}[r.IntN(2)]
		}
		m.write(producer, key, []string{"", "v"}[r.IntN(2)])
	}
}

func TestCompare_ReplicasThatWriteAndCompactMeanwhileAreEqual(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 1))
		a, b := members(t)
		change := func(records int) {
			a.writeAtRandom(r, records)
			b.follow()
			[]*member{a, b}[r.IntN(2)].compact(r.IntN(3))
		}
		change(60)
		changes := 0
		b.onFetch = func(int64) {
			if changes++; changes < 100 && r.IntN(4) == 0 {
				change(3)
			}
		}
		a.run(time.Minute)
		if stats := a.scrubber.Stats(); stats.Comparisons == 0 || a.logged.Len() > 0 {
			t.Errorf("seed %d: %+v; log: %v", seed, stats, a.logged.All())
		}
	}
}

func TestCompare_FindsExactlyTheReplicasThatHaveParted(t *testing.T) {
	outcomes := map[string]int{}
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 2))
		a, b := members(t)
		a.writeAtRandom(r, 20)
		b.follow()
		a.writeAtRandom(r, r.IntN(20))
		a.fill(10)
		a.compact(r.IntN(5))
		b.follow()
		a.compact(1) // a value that the leader has yet to remove would hide that the follower lacks its tombstone
		b.compact(r.IntN(3))
		scrubs := []*member{a, b}[seed%2]
		scrubs.run(time.Minute)
		found, parted := scrubs.scrubber.Stats().Diverged, !maps.Equal(a.table(), b.table())
		if parted != (len(found) == 1) {
			t.Errorf("seed %d: found %+v in\n%v\n%v", seed, found, a.table(), b.table())
		}
		outcomes[fmt.Sprint(parted, parted && len(found) == 1 && found[0].Open)]++
	}
	if len(outcomes) != 3 {
		t.Errorf("the seeds do not cover equal replicas, values and transactions: %v", outcomes)
	}
}

// parted returns two replicas. The second has a deleted key at offset 1.
func parted(t *testing.T) (a, b *member, d Divergence) {
	a, b = members(t)
	a.fill(1)
	a.write(0, "deleted", "v")
	b.follow()
	a.write(0, "deleted", "")
	a.fill(10)
	a.compact(2)
	b.follow()
	return a, b, Divergence{Topic: "t", Broker: 2, Other: 1, Offset: 1}
}

func TestCompare_FindingLastsUntilTheRepair(t *testing.T) {
	for name, repair := range map[string]func(a, b *member){
		"copied again": func(_, b *member) {
			b.must(b.log.TruncateFullyAndStartAt(0))
			b.follow()
		},
		"reassigned":       func(_, b *member) { b.reassigned = true },
		"deleted":          func(_, b *member) { b.must(b.log.AdvanceLogStartOffset(2)) },
		"no more compacts": func(a, _ *member) { a.config.Compact = false },
	} {
		t.Run(name, func(t *testing.T) {
			a, b, d := parted(t)
			a.run(time.Minute)
			b.down = true
			a.run(2 * time.Hour)
			b.down = false
			a.run(time.Minute)
			a.wantDiverged(d)
			repair(a, b)
			a.run(time.Minute)
			a.wantDiverged()
			if a.logged.Len() != 1 {
				t.Errorf("log: %v", a.logged.All())
			}
		})
	}
}

func TestCompare_WaitsForTheISR(t *testing.T) {
	a, _, d := parted(t)
	a.outOfSync = true
	a.run(30 * time.Minute)
	a.wantDiverged()
	a.outOfSync = false
	a.run(time.Minute)
	a.wantDiverged(d)
}

func TestCompare_ReportsThatItCouldNotCompare(t *testing.T) {
	a, b, d := parted(t)
	b.down = true
	a.run(30 * time.Minute)
	if stats := a.scrubber.Stats(); stats.Comparisons != 0 || a.logged.FilterMessageSnippet("failed to compare").Len() != 1 {
		t.Errorf("%+v; log: %v", stats, a.logged.All())
	}
	b.down = false
	a.run(time.Hour)
	a.wantDiverged(d)
}

// Retention moves each replica's log start on its own.
func TestCompare_BeginsWhereBothLogsStart(t *testing.T) {
	for shorter := range 2 {
		a, b, _ := parted(t)
		a.must([]*member{a, b}[shorter].log.AdvanceLogStartOffset(2))
		a.run(time.Minute)
		if stats := a.scrubber.Stats(); stats.Comparisons != 1 || a.logged.Len() > 0 {
			t.Errorf("%+v; log: %v", stats, a.logged.All())
		}
	}
}

func TestCompare_KeepsTheRate(t *testing.T) {
	a, b := members(t)
	a.fill(400)
	b.follow()
	began := a.now
	for a.scrubber.Stats().Comparisons == 0 {
		a.now += a.scrubber.Step(t.Context())
	}
	// The peer serves one batch at a time, and each page counts as minCostBytes at 1 MiB/s of simulated time.
	if took := a.now - began - startDelayMs*time.Millisecond; took < 400*minCostBytes*time.Second>>20 {
		t.Errorf("the comparison took %v", took)
	}
}

func TestCompare_Interruptions(t *testing.T) {
	for name, test := range map[string]struct {
		interrupt, resume func(a, b *member)
		fetchesOfStart    int
	}{
		"the peer fails": {func(_, b *member) { b.down = true }, func(_, b *member) { b.down = false }, 2},
		"the peer lags":  {func(_, b *member) { b.must(b.log.TruncateTo(5)) }, func(_, b *member) { b.follow() }, 1},
	} {
		a, b := members(t)
		a.fill(10)
		b.follow()
		fetchesOfStart := 0
		b.onFetch = func(offset int64) {
			if offset == 0 {
				fetchesOfStart++
			}
		}
		for fetchesOfStart == 0 {
			a.now += a.scrubber.Step(t.Context())
		}
		test.interrupt(a, b)
		a.run(3 * time.Second)
		test.resume(a, b)
		a.run(time.Minute)
		if stats := a.scrubber.Stats(); stats.Comparisons != 1 || fetchesOfStart != test.fetchesOfStart || a.logged.Len() > 0 {
			t.Errorf("%s: %+v after %d starts; log: %v", name, stats, fetchesOfStart, a.logged.All())
		}
	}
}

func TestCompare_ResponseWithoutThePartition(t *testing.T) {
	for _, topics := range [][]kmsg.ListOffsetsResponseTopic{nil, {{}}} {
		a, _ := members(t)
		a.scrubber.options.Request = func(context.Context, metadata.BrokerID, kmsg.Request) (kmsg.Response, error) {
			return &kmsg.ListOffsetsResponse{Topics: topics}, nil
		}
		if _, err := a.scrubber.newComparison(t.Context(), a, 2, 0); err == nil {
			t.Errorf("no error for %v", topics)
		}
	}
}
