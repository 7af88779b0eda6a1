package cursor

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"sluice/addon/mirror/status"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/record"
	"sluice/storage/batchscan"
	"sluice/storage/producer"
)

// TestCases runs testdata/*.txt. A batch is written as OFFSET:CONTENT, where the content is KEY=VALUE (a
// tombstone without a value), commit, abort or emptied, each after an optional producer such as p1/, or else empty or
// corrupt. The producer i1/ uses no transactions. The commands:
//
//	new     forgets the copy, and is otherwise like source
//	source  replaces the source's batches; start=, leader=, epoch-end=, and retention as for copy
//	copy    runs a new cursor and prints what it appends; now=, fetches=, each= (batches), accept, ms=, bytes=, compact,
//	        and keep= (the batches that a new leader has), then-start= (of the source, after the first fetch)
//	resume  is copy for a new log that has the first line, and a source that has the second
//	seal    prints the next step for end=, committed=, end-stored and sealed
func TestCases(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &scene{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "seal":
				seal := Seal{number(t, d, "end", 0), number(t, d, "committed", 0), d.HasArg("end-stored"), d.HasArg("sealed")}
				return []string{"wait", "store the end", "end the producers"}[seal.Next()]
			case "resume":
				s = &scene{onlyCompacted: d.HasArg("only-compacted")}
				for line := range strings.Lines(d.Input) {
					s.log = s.source
					s.setSource(t, &datadriven.TestData{Input: line})
				}
			case "new":
				s = &scene{}
				s.onlyCompacted = d.HasArg("only-compacted")
				fallthrough
			case "source":
				s.setSource(t, d)
				return ""
			}
			return s.copy(t, d)
		})
	})
}

func number(t *testing.T, d *datadriven.TestData, key string, otherwise int64) int64 {
	d.MaybeScanArgs(t, key, &otherwise)
	return otherwise
}

func retention(t *testing.T, d *datadriven.TestData) Retention {
	return Retention{
		Delete: !d.HasArg("hidden"), Compact: d.HasArg("compact"), Consumed: d.HasArg("consumed"),
		Ms: number(t, d, "ms", -1), Bytes: number(t, d, "bytes", -1),
	}
}

// scene is a source and its copy. delete.retention.ms is 100.
type scene struct {
	onlyCompacted bool

	source                  []record.Batch
	start, leader, epochEnd int64
	retention               Retention

	log      []record.Batch
	stored   Progress
	loss     string
	accepted []string
}

func (s *scene) setSource(t *testing.T, d *datadriven.TestData) {
	s.start, s.leader, s.epochEnd = number(t, d, "start", 0), number(t, d, "leader", 1), number(t, d, "epoch-end", -1)
	s.retention = retention(t, d)
	s.source = nil
	for word := range strings.FieldsSeq(d.Input) {
		b, err := parseBatch(word)
		if err != nil {
			t.Fatal(err)
		}
		s.source = append(s.source, b)
	}
}

func parseBatch(word string) (b record.Batch, err error) {
	place, content, _ := strings.Cut(word, ":")
	first, last, _ := strings.Cut(place, "-")
	offset, _ := strconv.ParseInt(first, 10, 64)
	to, _ := strconv.ParseInt(last, 10, 64)
	o := record.Unattributed()
	if id, rest, found := strings.Cut(content, "/"); found {
		o.ProducerID, o.ProducerEpoch, o.BaseSequence, o.Transactional = record.ProducerID(id[1]-'0'), 0, 0, id[0] == 'p'
		content = rest
	}
	switch key, value, _ := strings.Cut(content, "="); content {
	case "commit", "abort":
		b, err = record.EndTxnBatch(o.ProducerID, 0, record.EndTxnMarker{Commit: content == "commit"}, 0)
	case "emptied":
		b, err = record.NewBuilder(o).Add(record.Record{}).Build()
		if err == nil {
			b, _, err = new(record.Filter).Apply(nil, b, record.Retention{Keep: func(record.View) bool { return false }, KeepEmpty: true})
		}
	case "empty":
		b = batchscan.Spanning(offset, int32(max(to-offset, 0)), 0)
	default:
		r := record.Record{Key: []byte(key)}
		if value != "" {
			r.Value = []byte(value)
		}
		builder := record.NewBuilder(o).Add(r)
		for range to - offset {
			builder.Add(r)
		}
		b, err = builder.Build()
	}
	if err != nil {
		return nil, err
	}
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(0)
	if content == "corrupt" {
		b[len(b)-1]++
	}
	return b, nil
}

func formatBatch(b record.Batch) string {
	text := fmt.Sprint(b.BaseOffset(), ":")
	if b.IsTransactional() {
		text += fmt.Sprintf("p%d/", b.ProducerID())
	}
	switch {
	case b.Count() == 0:
		return fmt.Sprintf("%d-%d:empty", b.BaseOffset(), b.LastOffset())
	case b.IsControl() && commits(b):
		return text + "commit"
	case b.IsControl():
		return text + "abort"
	}
	for r := range b.Records(0) {
		text += fmt.Sprintf("%s=%s", r.Key, r.Value)
	}
	return text
}

func endOf(batches []record.Batch) int64 {
	if len(batches) == 0 {
		return 0
	}
	return batches[len(batches)-1].NextOffset()
}

func from(batches []record.Batch, offset, limit int64) (response []byte) {
	for _, b := range batches {
		if b.NextOffset() > offset && limit > 0 {
			response = append(response, b...)
			limit--
		}
	}
	return response
}

func (s *scene) describeLog() Log {
	log := Log{End: endOf(s.log), DeleteRetentionMs: 100, SourceLeader: fmt.Sprint(s.leader), OnlyCompacted: s.onlyCompacted}
	for _, b := range s.log {
		open := slices.IndexFunc(log.Producers, func(p producer.State) bool { return p.ProducerID == b.ProducerID() })
		switch {
		case b.Count() == 0:
			continue
		case b.IsControl() && open >= 0:
			log.Producers = slices.Delete(log.Producers, open, open+1)
		case b.IsTransactional() && !b.IsControl() && open < 0:
			log.Producers = append(log.Producers, producer.State{ProducerID: b.ProducerID(), CurrentTxnFirstOffset: b.BaseOffset()})
		}
		log.Last = b
	}
	return log
}

func (s *scene) copy(t *testing.T, d *datadriven.TestData) string {
	if d.HasArg("accept") {
		s.accepted = append(s.accepted, s.loss)
	}
	s.log = s.log[:number(t, d, "keep", int64(len(s.log)))]
	nowMs, fetches, each, local := number(t, d, "now", 1), number(t, d, "fetches", 30), number(t, d, "each", 100), retention(t, d)
	var purges string
	d.MaybeScanArgs(t, "follow", &purges)
	c := New(s.stored, s.describeLog(), Rules{Accepted: s.accepted, FollowPurges: mirror.Purges(purges), Checksums: true})
	var words []string
	for fetches > 0 && c.Next().Kind != Halted {
		var out []byte
		switch r, end := c.Next(), max(endOf(s.source), s.start); {
		case r.Kind == ListOffset && r.At == Earliest:
			c.Listed(s.start)
		case r.Kind == ListOffset:
			c.Listed(end)
		case r.Kind == EndOfEpoch:
			c.EpochEnded(s.epochEnd)
		case r.Kind == DescribeTopic:
			c.Described(local, s.retention, nowMs)
		case r.Kind == ReadLog:
			c.ReadBack(from(s.log, r.At, each))
		case r.At < s.start || r.At > end:
			c.OutOfRange()
		default:
			out = c.Fetched(Response{from(s.source, r.At, each), s.start, end, nowMs})
			fetches--
			s.start = number(t, d, "then-start", s.start)
		}
		if c.Changed {
			s.stored, c.Changed = c.Clone(), false
		}
		for b := range wholeBatches(out) {
			if b.BaseOffset() != endOf(s.log) {
				t.Fatalf("%s does not continue the log", formatBatch(b))
			}
			s.log = append(s.log, b)
			words = append(words, formatBatch(b))
		}
	}
	if to := c.PurgeTo(local, s.retention); to > 0 {
		words = append(words, fmt.Sprint("purge<", to))
	}
	if c.Condition.State != status.Running {
		s.loss = c.Condition.Loss
		words = append(words, fmt.Sprintf("[%s: %s]", c.Condition.State, c.Condition.Detail))
	}
	return strings.Join(words, " ")
}

func TestExpect(t *testing.T) {
	c := New(Progress{Begun: true}, Log{DeleteRetentionMs: -1}, Rules{})
	fetch := func(epoch record.LeaderEpoch, end int64, want string) {
		t.Helper()
		r := Response{Start: -1, End: end}
		if epoch >= 0 {
			r.Batches = batchscan.Spanning(c.log.End, 0, epoch)
		}
		c.Changed = false
		c.Fetched(r)
		c.Expect(7)
		if got := fmt.Sprint(c.Changed, c.Epochs); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	fetch(3, 2, "true [{3 0}]") // it is still behind
	fetch(3, 2, "true [{3 0} {7 2}]")
	fetch(-1, 2, "false [{3 0} {7 2}]")
	fetch(7, 3, "false [{3 0} {7 2}]")
	fetch(5, 4, "true [{3 0} {7 2} {5 3}]")
	fetch(5, 5, "false [{3 0} {7 2} {5 3}]")
}
