package partlog

import (
	"bytes"
	"math/rand/v2"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/producer"
)

type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

// readAll reads a log from its start to its end.
func readAll(t failer, l *Log) []record.Batch {
	t.Helper()
	var all []record.Batch
	for offset := l.LogStartOffset(); ; {
		batches := readBatches(t, l, offset, 1<<20, l.LogEndOffset())
		if len(batches) == 0 {
			return all
		}
		all = append(all, batches...)
		offset = batches[len(batches)-1].NextOffset()
	}
}

func readBytes(t failer, l *Log, offset int64, maxBytes int, upTo int64) []byte {
	t.Helper()
	s, err := l.Read(offset, maxBytes, wholeFirstBatch, upTo)
	if err != nil {
		t.Fatalf("read at %d: %v", offset, err)
	}
	defer s.Close()
	b := make([]byte, s.Bytes)
	if s.Bytes > 0 {
		if _, err := s.File.ReadAt(b, s.Position); err != nil {
			t.Fatalf("read at %d: %v", offset, err)
		}
	}
	return b
}

func readBatches(t failer, l *Log, offset int64, maxBytes int, upTo int64) []record.Batch {
	t.Helper()
	var batches []record.Batch
	for b := readBytes(t, l, offset, maxBytes, upTo); len(b) > 0; {
		first, rest, err := record.Split(b)
		if err != nil {
			break // cut short by maxBytes
		}
		if !first.ValidCRC() {
			t.Fatalf("batch at %d is corrupt", first.BaseOffset())
		}
		batches, b = append(batches, first), rest
	}
	return batches
}

// checkReads compares reads at many offsets with the model.
func checkReads(t failer, l *Log, m model, r *rand.Rand) {
	t.Helper()
	if l.LogStartOffset() != m.start || l.LogEndOffset() != m.end {
		t.Fatalf("log from %d to %d, want %d to %d", l.LogStartOffset(), l.LogEndOffset(), m.start, m.end)
	}
	for range 4 {
		offset := m.start + r.Int64N(m.end-m.start+1)
		upTo := offset + r.Int64N(m.end-offset+1)
		maxBytes := 1 + r.IntN(2000)
		got := readBytes(t, l, offset, maxBytes, upTo)
		var want []byte
		first := 0
		for _, b := range m.from(offset) {
			if b.NextOffset() > upTo {
				break
			}
			if first == 0 {
				first = len(b)
			}
			want = append(want, b...)
		}
		if !bytes.HasPrefix(want, got) || len(got) < first || len(got) > max(maxBytes, first) {
			t.Fatalf("read at %d up to %d: %d bytes, want a beginning of %d, at least %d", offset, upTo, len(got), len(want), first)
		}
	}
}

// checkState compares the log's derived state with what the model's batches imply.
func checkState(t failer, l *Log, m model) {
	t.Helper()
	checkTimes(t, l, m)
	checkRetries(t, l, m)
	want := map[record.ProducerID]producer.State{}
	lastOffset := map[record.ProducerID]int64{}
	open := map[record.ProducerID]int64{}
	var aborted []AbortedTransaction
	for _, b := range m.batches {
		if !b.HasProducerID() {
			continue
		}
		s, ok := want[b.ProducerID()]
		if !ok || s.ProducerEpoch != b.ProducerEpoch() {
			s = producer.State{ProducerID: b.ProducerID(), ProducerEpoch: b.ProducerEpoch(), LastSequence: -1, CoordinatorEpoch: s.CoordinatorEpoch, CurrentTxnFirstOffset: -1}
			if !ok {
				s.CoordinatorEpoch = -1
			}
		}
		s.LastTimestampMs = b.MaxTimestamp()
		lastOffset[s.ProducerID] = b.LastOffset()
		if b.IsControl() {
			s.CoordinatorEpoch = 7
			if first, ok := open[s.ProducerID]; ok {
				if isAbort(t, b) && b.LastOffset() >= m.start {
					aborted = append(aborted, AbortedTransaction{s.ProducerID, first})
				}
				delete(open, s.ProducerID)
			}
			s.CurrentTxnFirstOffset = -1
		} else {
			s.LastSequence = b.LastSequence()
			if _, ok := open[s.ProducerID]; !ok && b.IsTransactional() {
				open[s.ProducerID] = b.BaseOffset()
				s.CurrentTxnFirstOffset = b.BaseOffset()
			}
		}
		want[s.ProducerID] = s
	}
	got := map[record.ProducerID]producer.State{}
	for _, s := range l.ActiveProducers(0) {
		got[s.ProducerID] = s
	}
	stable := m.end
	for id, s := range want {
		if first, ok := open[id]; ok {
			stable = min(stable, max(first, m.start))
		}
		g, ok := got[id]
		if !ok && lastOffset[id] >= m.start {
			t.Fatalf("producer %d is forgotten", id)
		}
		if m.partial {
			// The transaction's start or the last marker may precede the model's batches.
			s.CurrentTxnFirstOffset, s.CoordinatorEpoch = g.CurrentTxnFirstOffset, g.CoordinatorEpoch
			if s.LastSequence == record.NoSequence || g.LastSequence == record.NoSequence {
				s.LastSequence = g.LastSequence
			}
		}
		// State from before the log start offset may be gone.
		if ok && lastOffset[id] >= m.start && g != s {
			t.Fatalf("producer %d is %+v, want %+v", id, g, s)
		}
	}
	if lso := l.LastStableOffset(m.end); lso != stable && !m.partial {
		t.Fatalf("last stable offset is %d, want %d", lso, stable)
	}
	gotAborted, err := l.AbortedTransactions(m.start, m.end)
	if err != nil {
		t.Fatalf("aborted transactions: %v", err)
	}
	if !m.partial && !slices.Equal(gotAborted, aborted) {
		t.Fatalf("aborted transactions %v, want %v", gotAborted, aborted)
	}
}

// checkRetries sends each producer's last five batches again. They must get their original offsets.
func checkRetries(t failer, l *Log, m model) {
	t.Helper()
	retried := map[record.ProducerID]int{}
	for _, b := range slices.Backward(m.from(m.start)) {
		if !b.HasProducerID() || b.IsControl() || retried[b.ProducerID()] == producer.WindowBatches {
			continue
		}
		retried[b.ProducerID()]++
		info, err := l.AppendAsLeader(slices.Clone(b), b.LeaderEpoch(), Client, 0)
		if err != nil || !info.Duplicate || info.BaseOffset != b.BaseOffset() || info.LastOffset != b.LastOffset() {
			t.Fatalf("the retry of the batch at %d: %+v, %v", b.BaseOffset(), info, err)
		}
	}
}

func isAbort(t failer, b record.Batch) bool {
	for r, err := range b.Records(0) {
		if err != nil {
			t.Fatalf("control batch: %v", err)
		}
		c, err := record.ParseControl(r)
		if err != nil {
			t.Fatalf("control batch: %v", err)
		}
		return c.ControlType() == record.ControlAbort
	}
	return false
}

// checkTimes compares lookups by time with a walk over all records.
func checkTimes(t failer, l *Log, m model) {
	t.Helper()
	var records []TimestampOffset
	for _, b := range m.from(m.start) {
		for r, err := range b.Records(0) {
			if err != nil {
				t.Fatalf("records: %v", err)
			}
			if r.Offset >= m.start {
				records = append(records, TimestampOffset{r.TimestampMs, r.Offset, b.LeaderEpoch()})
			}
		}
	}
	var newest TimestampOffset
	for _, r := range records {
		if r.TimestampMs > newest.TimestampMs {
			newest = r
		}
	}
	targets := []int64{0, newest.TimestampMs, newest.TimestampMs + 1}
	for i := 0; i < len(records); i += 1 + len(records)/4 {
		targets = append(targets, records[i].TimestampMs, records[i].TimestampMs+1)
	}
	for _, target := range targets {
		i := slices.IndexFunc(records, func(r TimestampOffset) bool { return r.TimestampMs >= target })
		got, ok, err := l.OffsetForTimestamp(target, m.end)
		if err != nil || ok != (i >= 0) || ok && got != records[i] {
			t.Fatalf("offset for timestamp %d: %+v %v %v, want record %d of %v", target, got, ok, err, i, records)
		}
	}
	got, ok, err := l.OffsetOfMaxTimestamp(m.end)
	if err != nil || ok != (len(records) > 0) || ok && got != newest {
		t.Fatalf("offset of the largest timestamp: %+v %v %v, want %+v", got, ok, err, newest)
	}
}
