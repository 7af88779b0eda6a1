package catalog

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// TestPartition_Model uploads from a log, with unclean elections, repeated uploads and deletions. What a
// Partition derives from its totals must equal the result of a visit of each segment.
func TestPartition_Model(t *testing.T) {
	skipped := 0
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 3))
		var c Catalog
		var log []record.LeaderEpoch // by offset
		var leaderEpoch record.LeaderEpoch
		var offset int64
		apply := func(records ...logrecord.RemoteRecord) {
			for _, r := range records {
				offset++
				if err := c.Apply(offset, r); err != nil {
					t.Fatal(err)
				}
			}
		}
		p := &Partition{}
		published := map[*Partition][]*Segment{}
		for step := range 100 {
			start := len(log)
			switch dice := random.IntN(40); {
			case dice < 8 && p.Len() > 0:
				s := p.All()[random.IntN(p.Len())*(dice/6)] // mostly the first
				apply(s.Transition(Deleting+State(dice%2), 1, 0))
				continue
			case dice == 8:
				log = log[:random.IntN(len(log)+1)]
				start = len(log)
				leaderEpoch++
			case dice == 9:
				start = random.IntN(len(log) + 1)
			case dice < 12:
				leaderEpoch++
			}
			log = append(log, slices.Repeat([]record.LeaderEpoch{leaderEpoch}, 1+random.IntN(3))...)
			end := min(len(log), start+1+random.IntN(20))
			s := &Segment{
				ID: uuid.UUID{byte(step)}, StartOffset: int64(start), EndOffset: int64(end), Bytes: random.Int32N(1000), Epochs: epochsOf(log[:end], start),
			}
			apply(s.Announcement())
			if random.IntN(20) > 0 {
				apply(s.Transition(Copied, 1, 0))
			}
			if random.IntN(3) == 0 {
				continue
			}
			c.Publish(func(_ topicpartition.Key, next *Partition) { p = next })
			published[p] = slices.SortedFunc(maps.Values(c.partitions[topicpartition.Key{}].current), ByStart)
			known := log[:len(log)-random.IntN(2)*random.IntN(len(log))] // as on a follower that lags
			l := Lineage{Remote: p, History: epochsOf(known, random.IntN(2)*random.IntN(len(known))), LogEndOffset: int64(len(known))}
			checkTotals(t, l, random.Int64N(l.LogEndOffset), random.Int64N(2*l.LogEndOffset))
			if len(p.Copies) > 0 {
				skipped += l.lastWhole(0)
			}
		}
		for p, want := range published {
			if !slices.Equal(p.All(), want) || !slices.IsSortedFunc(p.Copies, ByStart) || !slices.IsSortedFunc(p.Changing, ByStart) {
				t.Fatalf("seed %d: a published partition has %v, want %v", seed, p.All(), want)
			}
		}
	}
	if skipped < 1000 {
		t.Errorf("the runs had only %d copies", skipped)
	}
}

func checkTotals(t *testing.T, l Lineage, from, to int64) {
	t.Helper()
	var copiedBytes, spanBytes, endOffset int64
	var diverging []*Segment
	for i, s := range l.Remote.Copies {
		copiedBytes += int64(s.Bytes)
		endOffset = max(endOffset, s.EndOffset)
		if s.State != Copied || l.Remote.totals[i].endOffset != endOffset {
			t.Fatalf("%+v has the total %+v, want the end offset %d", s, l.Remote.totals[i], endOffset)
		}
		if l.ValidTo(s) < s.EndOffset {
			diverging = append(diverging, s)
		}
	}
	for span := range l.Spans(from, to) {
		if span.Segment != nil {
			spanBytes += span.BytesBefore(to)
		}
	}
	if l.Remote.CopiedBytes() != copiedBytes || l.Bytes(from, to) != spanBytes {
		t.Fatalf("%d bytes in all and %d from %d to %d, want %d and %d", l.Remote.CopiedBytes(), l.Bytes(from, to), from, to, copiedBytes, spanBytes)
	}
	if got := slices.Collect(l.Diverging()); !slices.Equal(got, diverging) {
		t.Fatalf("%v diverge, want %v", got, diverging)
	}
}
