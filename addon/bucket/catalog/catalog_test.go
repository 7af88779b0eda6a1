package catalog

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// The values are those of Kafka 4.4's RemoteLogMetadataTopicPartitioner.
func TestShard_MatchesKafka(t *testing.T) {
	id, _ := uuid.Parse("lZ6vvmajTWKDBUTV6SQAtQ")
	for index, want := range map[int32]int32{0: 9, 1: 49, 2: 25, 42: 33} {
		if got := Shard(topicpartition.Key{TopicID: id, Index: index}, 50); got != want {
			t.Errorf("partition %d is in shard %d, want %d", index, got, want)
		}
	}
}

// replay passes records through their encoding, and returns their partition.
func replay(t *testing.T, records ...logrecord.RemoteRecord) *Partition {
	t.Helper()
	var c Catalog
	result := &Partition{}
	for offset, r := range records {
		parsed, err := logrecord.ParseRemote(logrecord.AppendRemote(nil, r))
		if err == nil {
			err = c.Apply(int64(offset), parsed)
		}
		if err != nil {
			t.Fatal(err)
		}
		c.Publish(func(_ topicpartition.Key, p *Partition) { result = p })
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
				for _, s := range l.Remote.Copies {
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

// replayer is a catalog and what it has published.
type replayer struct {
	Catalog
	partitions map[topicpartition.Key]*Partition
}

func (r *replayer) apply(t *testing.T, offset int, record logrecord.RemoteRecord) {
	if err := r.Apply(int64(offset), record); err != nil {
		t.Fatal(err)
	}
	r.Publish(func(k topicpartition.Key, p *Partition) { r.partitions[k] = p })
}

// randomRecord announces a segment, or says anything about a recent one, as former leaders may.
func randomRecord(random *rand.Rand, segments *[]Segment, nowMs int64) logrecord.RemoteRecord {
	if len(*segments) == 0 || random.IntN(12) == 0 {
		n := len(*segments)
		s := Segment{Index: random.Int32N(3), ID: uuid.UUID{byte(n)}, StartOffset: int64(n), EndOffset: int64(n + 1 + random.IntN(3))}
		*segments = append(*segments, s)
		return s.Announcement()
	}
	if random.IntN(10) == 0 { // so that old segments do not keep every record
		return (*segments)[random.IntN(len(*segments)/2+1)].Transition(Deleted, 1, nowMs)
	}
	age := random.IntN(min(len(*segments), 4))
	s := (*segments)[len(*segments)-1-age]
	s.State = State(random.IntN(2))
	if age == 3 {
		return s.Transition(Deleting+State(min(random.IntN(3), 1)), 1, nowMs)
	}
	return s.Transition(Copied, 1, nowMs)
}

// TestForget_Model compares a replay of all records with one that begins at or before the offset that
// Forget returned at some time.
func TestForget_Model(t *testing.T) {
	const records, keepMs = 400, 30
	trimmed := 0
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 2))
		var segments []Segment
		var log []logrecord.RemoteRecord // one each millisecond
		whole, leader := replayer{partitions: map[topicpartition.Key]*Partition{}}, replayer{partitions: map[topicpartition.Key]*Partition{}}
		start, forgetAt := 0, random.IntN(records)
		retiredMs := map[topicpartition.Key]int{} // when RetiredTo last rose
		for now := range records {
			log = append(log, randomRecord(random, &segments, int64(now)))
			before := maps.Clone(whole.partitions)
			whole.apply(t, now, log[now])
			for k, p := range whole.partitions {
				if before[k] != nil && p.RetiredTo > before[k].RetiredTo {
					retiredMs[k] = now
				}
			}
			leader.apply(t, now, log[now])
			if now == forgetAt {
				needed := leader.Forget(int64(now-keepMs), func(k topicpartition.Key) { delete(leader.partitions, k) })
				start = max(0, int(min(needed, int64(now+1)))-random.IntN(2)*random.IntN(20))
			}
		}
		trimmed += start
		late := replayer{partitions: map[topicpartition.Key]*Partition{}}
		for offset := start; offset < records; offset++ {
			late.apply(t, offset, log[offset])
		}
		for k, want := range whole.partitions {
			for _, r := range []replayer{leader, late} {
				got := r.partitions[k]
				if got == nil {
					got = &Partition{}
				}
				sameSegments := slices.EqualFunc(got.All(), want.All(), func(a, b *Segment) bool { return reflect.DeepEqual(a, b) })
				sameRetired := got.RetiredTo == want.RetiredTo || got.RetiredTo < want.RetiredTo && retiredMs[k] < forgetAt-keepMs
				if !sameSegments || !sameRetired {
					t.Fatalf("seed %d, from offset %d: %+v, want %+v", seed, start, got, want)
				}
			}
		}
	}
	if trimmed < 500*records/10 {
		t.Errorf("only %d records were trimmed", trimmed)
	}
}
