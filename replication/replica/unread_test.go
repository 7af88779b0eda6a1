package replica

import (
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/vfs"
)

// unreadModel writes to a log and remembers which records a consumer must not get.
type unreadModel struct {
	*world
	r        *Replica
	aborted  map[record.ProducerID]bool // each transaction has a producer of its own
	producer record.ProducerID
}

func (m *unreadModel) write(t *rapid.T, o record.BuilderOptions) {
	builder := record.NewBuilder(o)
	for _, key := range rapid.SliceOfN(rapid.ByteRange('a', 'e'), 1, 4).Draw(t, "keys") {
		m.nowMs++
		builder.Add(record.Record{TimestampMs: m.nowMs, Key: []byte{key}, Value: []byte("v")})
	}
	b, err := builder.Build()
	if err == nil {
		_, err = m.r.Append(b, anyone, record.Client, m.nowMs)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func (m *unreadModel) transact(t *rapid.T) {
	m.producer++
	m.write(t, record.BuilderOptions{ProducerID: m.producer, Transactional: true})
	m.aborted[m.producer] = rapid.Bool().Draw(t, "aborts")
	marker, err := record.EndTxnBatch(m.producer, 0, record.EndTxnMarker{Commit: !m.aborted[m.producer]}, m.nowMs)
	if err == nil {
		_, err = m.r.AppendMarker(marker, anyone, 1, m.nowMs)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// want decodes the log, and returns the times of the first record from an offset on and of the last
// one in its batch.
func (m *unreadModel) want(t *rapid.T, offset int64) []int64 {
	for offset = max(offset, m.r.LogStartOffset()); offset < m.r.LogEndOffset(); {
		b := m.r.BatchAt(offset)
		if b == nil {
			break
		}
		for r, err := range b.Records(0) {
			switch {
			case err != nil:
				t.Fatal(err)
			case b.IsControl() || m.aborted[b.ProducerID()] || r.Offset < offset:
			case offset <= b.BaseOffset():
				return []int64{r.TimestampMs}
			default:
				return []int64{r.TimestampMs, b.MaxTimestamp()}
			}
		}
		offset = b.NextOffset()
	}
	return []int64{NothingUnread}
}

func TestOldestUnread_IsWhatAConsumerGetsNext(outer *testing.T) {
	rapid.Check(outer, func(t *rapid.T) {
		m := &unreadModel{world: newWorld(outer, vfs.NewMem()), aborted: map[record.ProducerID]bool{}}
		m.compacted("t")
		m.apply(topicRecords("t", topicID(1), 1)...)
		m.r = m.get("t", 0)
		for range rapid.IntRange(0, 20).Draw(t, "steps") {
			var err error
			switch rapid.IntRange(0, 7).Draw(t, "step") {
			case 0:
				m.r.Tiered().Roll()
				err = m.set.CleanNow(t.Context())
			case 1:
				err = m.r.log().AdvanceLogStartOffset(rapid.Int64Range(m.r.LogStartOffset(), m.r.HighWatermark()).Draw(t, "start"))
			case 2, 3:
				m.transact(t)
			default:
				m.write(t, record.Unattributed())
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		for offset := int64(-1); offset <= m.r.LogEndOffset()+1; offset++ {
			if got, err := m.r.OldestUnread(offset); err != nil || !slices.Contains(m.want(t, offset), got) {
				t.Fatalf("offset %d: got %d, %v; want %v", offset, got, err, m.want(t, offset))
			}
		}
	})
}

func TestOldestUnread_Unknown(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.apply(append(topicRecords("t", topicID(1), 1), partitionRecord(topicID(1), 1, int32(self)+1, int32(self)))...)
	if _, err := w.get("t", 1).OldestUnread(0); !errors.As(err, new(*partition.NotLeader)) {
		t.Errorf("a follower, which may lag: %v", err)
	}
	b, err := record.NewBuilder(record.Unattributed()).Add(record.Record{TimestampMs: record.NoTimestamp}).Build()
	if err == nil {
		_, err = w.get("t", 0).Append(b, anyone, record.Client, w.nowMs)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.get("t", 0).OldestUnread(0); !errors.Is(err, errNoTimestamp) {
		t.Errorf("a record without a timestamp: %v", err)
	}
}
