package clients

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
	"sluice/protocol/compress"
	batches "sluice/protocol/record"
)

// A writtenRecord is the model of one record.
type writtenRecord struct {
	key     string
	bytes   int // of the value; -1 for a tombstone
	aborted bool
}

// A randomLog is a topic of one partition, with the model of what was written to it. Its requests are
// raw, so the seed alone decides on each batch.
type randomLog struct {
	t      *testing.T
	random *rand.Rand
	conn   *sluicetest.Raw
	topic  string
	codecs []compress.Codec

	purged, offloaded bool // whether the log goes through that

	written map[int64]*writtenRecord // by offset
	end     int64                    // the log end offset
	writers []*writer                // the long-lived producers
	aborts  []span
}

// A span is the offsets of a transaction's first record and of its marker.
type span struct{ first, marker int64 }

// A writer is a producer of a randomLog.
type writer struct {
	batches.BuilderOptions // for its next batch
	transactionalID        *string
	version2               bool             // of transactions, which gives each its own epoch
	open                   []*writtenRecord // the records of its open transaction
	first                  int64            // the offset of the first of them
}

var allCodecs = []compress.Codec{compress.None, compress.Gzip, compress.Snappy, compress.Lz4, compress.Zstd}

// newRandomLog varies the codecs and the kind of log with the seed, so that few seeds cover them.
func newRandomLog(t *testing.T, conn *sluicetest.Raw, seed uint64) *randomLog {
	return &randomLog{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), conn: conn, topic: fmt.Sprint("seed-", seed), written: map[int64]*writtenRecord{},
		codecs: allCodecs[:[]int{2, 5, 2, 4}[seed%4]], purged: seed%3 == 1, offloaded: seed%5 == 2,
	}
}

// startWriters needs the topic.
func (l *randomLog) startWriters() {
	l.writers = []*writer{{BuilderOptions: batches.Unattributed()}, l.newWriter(nil)}
	for i := range 4 {
		w := l.newWriter(new(fmt.Sprint(l.topic, "-", i)))
		w.version2 = i%2 == 1
		l.writers = append(l.writers, w)
	}
	// This one never returns, so its marker expires while it is its producer's last batch.
	retired := l.newWriter(new(l.topic + "-retired"))
	retired.version2 = true
	l.produce(l.writers[0])
	l.produce(retired)
	l.endTransaction(retired, false)
}

// until repeats a request while it gets a retriable error, as from a coordinator that is loading.
func (l *randomLog) until(ask func() (code int16)) {
	l.t.Helper()
	sluicetest.Eventually(l.t, patience, func(context.Context) error {
		err := kerr.ErrorForCode(ask())
		if err != nil && !kerr.IsRetriable(err) {
			l.t.Fatalf("%s: %v", l.topic, err)
		}
		return err
	})
}

func (l *randomLog) newWriter(transactionalID *string) *writer {
	w := &writer{transactionalID: transactionalID}
	w.Transactional = transactionalID != nil
	if w.Transactional { // creates the coordinator's topic
		l.until(func() int16 {
			q := &kmsg.FindCoordinatorRequest{CoordinatorKey: *transactionalID, CoordinatorType: 1}
			return sluicetest.Ask[*kmsg.FindCoordinatorResponse](l.conn, q, 3).ErrorCode
		})
	}
	l.until(func() int16 {
		q := kmsg.NewPtrInitProducerIDRequest()
		q.TransactionalID, q.TransactionTimeoutMillis = transactionalID, 900_000 // outlasts all rounds
		r := sluicetest.Ask[*kmsg.InitProducerIDResponse](l.conn, q, 4)
		w.ProducerID, w.ProducerEpoch = batches.ProducerID(r.ProducerID), batches.ProducerEpoch(r.ProducerEpoch)
		return r.ErrorCode
	})
	return w
}

// writeRound writes what the next compaction gets. Only some of the writers take part.
func (l *randomLog) writeRound() {
	l.random.Shuffle(len(l.writers), func(i, j int) { l.writers[i], l.writers[j] = l.writers[j], l.writers[i] })
	active := l.writers[:2+l.random.IntN(len(l.writers)-1)]
	for range 10 + l.random.IntN(20) {
		switch w := active[l.random.IntN(len(active))]; {
		case l.random.IntN(8) == 0:
			for range 1 + l.random.IntN(3) {
				l.produce(l.newWriter(nil))
			}
		case len(w.open) > 0 && l.random.IntN(3) == 0:
			l.endTransaction(w, l.random.IntN(2) == 0)
		default:
			l.produce(w)
		}
	}
	if l.random.IntN(3) > 0 { // otherwise the compaction stops at an open transaction
		l.endTransactions()
	}
}

// produce appends a batch. Most keys recur, so most batches lose some or all of their records.
func (l *randomLog) produce(w *writer) {
	w.Codec = l.codecs[l.random.IntN(len(l.codecs))]
	builder := batches.NewBuilder(w.BuilderOptions)
	var records []*writtenRecord
	for i := range 1 + l.random.IntN(4) {
		r := &writtenRecord{key: fmt.Sprint("k", l.random.IntN(8)), bytes: 1 + l.random.IntN(400)}
		if l.random.IntN(6) == 0 {
			r.key = fmt.Sprint("only", l.end, "-", i)
		}
		value := bytes.Repeat([]byte("v"), r.bytes)
		if l.random.IntN(6) == 0 {
			r.bytes, value = -1, nil
		}
		builder.Add(batches.Record{TimestampMs: time.Now().UnixMilli(), Key: []byte(r.key), Value: value})
		records = append(records, r)
	}
	batch, err := builder.Build()
	check(l.t, err)
	l.appendBatch(w, batch, records)
}

func (l *randomLog) appendBatch(w *writer, batch batches.Batch, records []*writtenRecord) {
	version := int16(11)
	if w.version2 {
		version = 12
	} else if w.Transactional && len(w.open) == 0 {
		l.addPartition(w)
	}
	l.until(func() int16 { return produceBatch(l.conn, l.topic, w.transactionalID, batch, version) })
	if len(w.open) == 0 {
		w.first = l.end
	}
	for _, r := range records {
		l.written[l.end] = r
		l.end++
	}
	if w.ProducerID != batches.NoProducerID {
		w.BaseSequence += int32(len(records))
	}
	if w.Transactional {
		w.open = append(w.open, records...)
	}
}

func (l *randomLog) addPartition(w *writer) {
	l.until(func() int16 {
		q := &kmsg.AddPartitionsToTxnRequest{
			TransactionalID: *w.transactionalID, ProducerID: int64(w.ProducerID), ProducerEpoch: int16(w.ProducerEpoch),
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: l.topic, Partitions: []int32{0}}},
		}
		return sluicetest.Ask[*kmsg.AddPartitionsToTxnResponse](l.conn, q, 3).Topics[0].Partitions[0].ErrorCode
	})
}

// endTransaction commits or aborts, and waits for the marker.
func (l *randomLog) endTransaction(w *writer, commit bool) {
	q := &kmsg.EndTxnRequest{
		TransactionalID: *w.transactionalID, ProducerID: int64(w.ProducerID), ProducerEpoch: int16(w.ProducerEpoch), Commit: commit,
	}
	version := int16(3)
	if w.version2 {
		version = 5
		w.ProducerEpoch++
		w.BaseSequence = 0
	}
	l.until(func() int16 { return sluicetest.Ask[*kmsg.EndTxnResponse](l.conn, q, version).ErrorCode })
	for _, r := range w.open {
		r.aborted = !commit
	}
	if !commit {
		l.aborts = append(l.aborts, span{w.first, l.end})
	}
	w.open = nil
	l.end++
	sluicetest.Until(l.t, patience, "the marker", func() bool { return listOffset(l.conn, l.topic, latest) == l.end })
}

func (l *randomLog) endTransactions() {
	for _, w := range l.writers {
		if len(w.open) > 0 {
			l.endTransaction(w, l.random.IntN(2) == 0)
		}
	}
}

// purge deletes some of the oldest records, perhaps up to the middle of a batch or a transaction.
func (l *randomLog) purge() {
	l.until(func() int16 {
		q := &kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: l.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: l.random.Int64N(l.end / 2)}}},
		}}
		return sluicetest.Ask[*kmsg.DeleteRecordsResponse](l.conn, q, 2).Topics[0].Partitions[0].ErrorCode
	})
}
