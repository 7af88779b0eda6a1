package logplan

import (
	"fmt"
	"strings"
	"testing"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/grace"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/storage/epoch"
)

func TestUndelete(t *testing.T) {
	forEver := Retention{RetentionMs: -1, Bytes: -1}
	for name, test := range map[string]struct {
		from, start int64
		keep        Retention
		erased      int
		want        string // the spans, their epochs, the offsets that come back and those that stay expired
	}{
		"everything":               {0, 30, forEver, -1, "[0..10 10..20 gap..25 25..30] [{0 0} {1 10} {2 25}] 25 0"},
		"within segments":          {5, 15, forEver, -1, "[5..10 10..15] [{0 5} {1 10}] 10 0"},
		"a gap at the end":         {10, 23, forEver, -1, "[10..20 gap..23] [{1 10}] 10 0"},
		"only a gap":               {20, 25, forEver, -1, "[] [] 0 0"},
		"too old":                  {0, 20, Retention{RetentionMs: 85, Bytes: -1, NowMs: 100}, -1, "[10..20] [{1 10}] 10 10"},
		"too large":                {0, 20, Retention{RetentionMs: -1, Bytes: 200}, -1, "[10..20] [{1 10}] 10 10"},
		"a rewind has cut the end": {0, 20, forEver, 2, "[0..10 10..20] [{0 0} {1 10}] 20 0"},
		"a later segment is gone":  {0, 30, forEver, 1, "[25..30] [{2 25}] 5 0"},
	} {
		var c catalog.Catalog
		for i, offsets := range [][2]int64{{0, 10}, {10, 20}, {25, 40}} {
			s := &catalog.Segment{
				ID: uuid.UUID{byte(i)}, StartOffset: offsets[0], EndOffset: offsets[1], MaxTimestampMs: offsets[1], Bytes: 100,
				Epochs: []epoch.Entry{{Epoch: record.LeaderEpoch(i), StartOffset: offsets[0]}},
			}
			_ = c.Apply(0, s.Announcement())
			_ = c.Apply(0, s.Transition(catalog.Copied, 1, 0))
			if i == test.erased {
				_ = c.Apply(0, s.Transition(catalog.Deleted, 1, 0))
			}
		}
		var u Undeletion
		c.Publish(func(_ topicpartition.Key, p *catalog.Partition) {
			u = Undelete(&Log{StartOffset: test.start, EndOffset: 40}, p, grace.Record{}, test.from, test.keep)
		})
		spans := []string{}
		for _, span := range u.Spans {
			if span.Segment == nil {
				spans = append(spans, fmt.Sprint("gap..", span.To))
			} else {
				spans = append(spans, fmt.Sprint(span.From, "..", span.To))
			}
		}
		if got := fmt.Sprint(spans, u.History(test.start), u.OffsetsBelow(test.start), u.Expired); got != test.want {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
}

func TestMostDeleted(t *testing.T) {
	var p Partition
	if l := p.MostDeleted(); l != nil {
		t.Errorf("without a replica: %+v", l)
	}
	for _, replica := range []string{"leads 0..10", "isr 5..10", "down", "20..30"} {
		p.read(strings.Fields(replica))
	}
	if l := p.MostDeleted(); l.StartOffset != 5 || l.EndOffset != 10 {
		t.Errorf("got %+v", l)
	}
}
