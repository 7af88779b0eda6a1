package catalog

import (
	"math/rand/v2"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// The values are those of Kafka 4.4's RemoteLogMetadataTopicPartitioner.
func TestShard_MatchesKafka(t *testing.T) {
	id, _ := uuid.Parse("lZ6vvmajTWKDBUTV6SQAtQ")
	for index, want := range map[int32]int32{0: 9, 1: 49, 2: 25, 42: 33} {
		if got := (Key{id, index}).Shard(50); got != want {
			t.Errorf("partition %d is in shard %d, want %d", index, got, want)
		}
	}
}

// replay passes records through their encoding, and returns their partition.
func replay(t *testing.T, records ...logrecord.RemoteRecord) *Partition {
	t.Helper()
	var c Catalog
	result := &Partition{}
	for _, r := range records {
		parsed, err := logrecord.ParseRemote(logrecord.AppendRemote(nil, r))
		if err == nil {
			err = c.Apply(parsed)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.Publish(func(_ Key, p *Partition) { result = p })
	}
	return result
}

func TestCatalog_TheOrderOfRecordsDecides(t *testing.T) {
	s := &Segment{ID: uuid.UUID{1}, EndOffset: 10}
	copied := *s
	copied.State = Copied
	announce, finish, abandon := s.Announcement(), s.Transition(Copied, 1, 0), s.Transition(Deleting, 2, 0)
	expire, gone := copied.Transition(Deleting, 1, 0), s.Transition(Deleted, 1, 0)
	type records = []logrecord.RemoteRecord
	for name, test := range map[string]struct {
		records   records
		state     State
		abandoned bool
		retiredTo int64
	}{
		"finished before a new leader abandons it": {records{announce, finish, abandon}, Copied, false, 0},
		"abandoned before the old leader finishes": {records{announce, abandon, finish}, Deleting, true, 0},
		"announced twice":                          {records{announce, finish, announce}, Copied, false, 0},
		"expired":                                  {records{announce, finish, expire, finish}, Deleting, false, 10},
		"deleted":                                  {records{announce, finish, expire, gone, finish}, Deleted, false, 10},
	} {
		p := replay(t, test.records...)
		got := p.Find(s)
		if got == nil {
			got = &Segment{State: Deleted}
		}
		if got.State != test.state || got.Abandoned != test.abandoned || p.RetiredTo != test.retiredTo {
			t.Errorf("%s: %+v, retired to %d", name, got, p.RetiredTo)
		}
	}
}

// epochsOf compresses the epoch of each offset from start on.
func epochsOf(log []record.LeaderEpoch, start int) (epochs []Epoch) {
	for offset := start; offset < len(log); offset++ {
		if offset == start || log[offset] != log[offset-1] {
			epochs = append(epochs, Epoch{Epoch: log[offset], StartOffset: int64(offset)})
		}
	}
	return epochs
}

// TestLineage_Model uploads from a log that unclean elections truncate. A copy must count for exactly
// the offsets at which it has the final log's records.
func TestLineage_Model(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 1))
		var log []record.LeaderEpoch // by offset
		var records []logrecord.RemoteRecord
		contents := map[uuid.UUID][]record.LeaderEpoch{}
		for e := range record.LeaderEpoch(8) {
			if random.IntN(3) == 0 {
				log = log[:random.IntN(len(log)+1)]
			}
			for range 1 + random.IntN(6) {
				log = append(log[:len(log):len(log)], e)
			}
			start := random.IntN(len(log))
			s := &Segment{ID: uuid.UUID{byte(e)}, StartOffset: int64(start), EndOffset: int64(len(log)), Epochs: epochsOf(log, start)}
			contents[s.ID] = log
			records = append(records, s.Announcement(), s.Transition(Copied, 1, 0))
		}
		end := int64(len(log))
		l := Lineage{Remote: replay(t, records...), History: epochsOf(log, 0), LogEndOffset: end}
		holds := func(s *Segment, offset int64) bool {
			return s.StartOffset <= offset && offset < min(s.EndOffset, end) && contents[s.ID][offset] == log[offset]
		}
		next := int64(0)
		for span := range l.Spans(0, end) {
			for ; next < span.To; next++ {
				anyHolds, anyWhole := false, false
				for _, s := range l.Remote.Segments {
					anyHolds = anyHolds || holds(s, next)
					anyWhole = anyWhole || holds(s, next) && holds(s, s.EndOffset-1)
				}
				if anyHolds != (span.Segment != nil) || anyHolds && !holds(span.Segment, next) || anyWhole != (l.CopiedTo(next) > next) {
					t.Fatalf("seed %d, offset %d: span %+v, copied to %d", seed, next, span, l.CopiedTo(next))
				}
			}
		}
		if next != end {
			t.Fatalf("seed %d: the spans end at %d of %d", seed, next, end)
		}
	}
}
