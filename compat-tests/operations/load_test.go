package operations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

const (
	ordersTopic     = "app-orders"
	copiesTopic     = "app-copies"
	transactionSize = 6 // two records for each partition
)

// aborted reports whether the producer aborts the transaction of a record, given its number.
func aborted(number int) bool { return number/transactionSize%4 == 3 }

// load is a transactional producer of numbered records, and readers that must each get every
// committed record. No transaction may fail, except as endTxnWatcher describes.
type load struct {
	t            *testing.T
	options      []kgo.Opt
	produced     atomic.Int64 // records in finished transactions
	stopProducer func()
	readers      []*reader
}

func newLoad(m *machine, options ...kgo.Opt) *load {
	m.shell("sluice topic create " + ordersTopic + " " + copiesTopic + " --partitions 3 --timeout 1m")
	return &load{t: m.t, options: append(options,
		kgo.SeedBrokers(strings.Split(m.bootstrap(), ",")...), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.MetadataMinAge(500*time.Millisecond),
		kgo.RetryTimeout(patience), kgo.RequestRetries(1000), kgo.UnknownTopicRetries(-1))}
}

// repeat calls step at a steady pace with a new client, until stop is called or the test ends. It
// replaces the client if step asks for that.
func (l *load) repeat(step func(context.Context, *kgo.Client) (replace bool), options ...kgo.Opt) (stop func()) {
	options = slices.Concat(l.options, options, []kgo.Opt{kgo.WithContext(l.t.Context())})
	ctx, cancel := context.WithCancel(l.t.Context())
	active := func() bool { return ctx.Err() == nil && !l.t.Failed() }
	var running sync.WaitGroup
	running.Go(func() {
		for pace := time.Tick(200 * time.Millisecond); active(); {
			cl, err := kgo.NewClient(options...)
			if err != nil {
				l.t.Error(err)
				return
			}
			for active() && !step(ctx, cl) {
				<-pace
			}
			cl.Close()
		}
	})
	l.t.Cleanup(running.Wait)
	return func() { cancel(); running.Wait() }
}

// startProducer starts the producer. mayRunKafka are the nodes that do not always run Sluice.
func (l *load) startProducer(mayRunKafka ...*machine) {
	watcher := &endTxnWatcher{nodes: mayRunKafka}
	l.stopProducer = l.repeat(func(_ context.Context, cl *kgo.Client) (replace bool) {
		watcher.fromKafka.Store(false)
		switch err := l.transact(l.t.Context(), cl); {
		case watcher.rejectedByKafka(err):
			l.t.Logf("Kafka rejected EndTxn at record %d; retrying with a new producer: %v", l.produced.Load(), err)
			return true
		case err != nil && !l.t.Failed():
			l.t.Errorf("transaction at record %d: %v", l.produced.Load(), err)
		}
		return false
	}, kgo.TransactionalID("app-producer"), kgo.TransactionTimeout(patience), kgo.WithHooks(watcher),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
}

// endTxnWatcher records whether the last EndTxn response came from Kafka. A Kafka 4 coordinator
// that has lost its partition responds from stale state until it resigns, and can reject a
// transaction that began on its successor. Sluice must never do that.
type endTxnWatcher struct {
	nodes     []*machine
	fromKafka atomic.Bool
}

func (w *endTxnWatcher) OnBrokerRead(from kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.EndTxn.Int16() {
		w.fromKafka.Store(slices.ContainsFunc(w.nodes, func(m *machine) bool {
			return m.id == int(from.NodeID) && m.runsKafka.Load()
		}))
	}
}

func (w *endTxnWatcher) rejectedByKafka(err error) bool {
	return w.fromKafka.Load() && (errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidTxnState))
}

func (l *load) transact(ctx context.Context, cl *kgo.Client) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	first := int(l.produced.Load())
	var records []*kgo.Record
	for i := range transactionSize {
		records = append(records, &kgo.Record{Topic: ordersTopic, Value: []byte(strconv.Itoa(first + i))})
	}
	if err := cl.ProduceSync(ctx, records...).FirstErr(); err != nil {
		return fmt.Errorf("produce: %w", err)
	}
	if err := cl.EndTransaction(ctx, kgo.TransactionEndTry(!aborted(first))); err != nil {
		return fmt.Errorf("end: %w", err)
	}
	l.produced.Add(transactionSize)
	return nil
}

// A reader must not get a record again once it has settled it by a commit or acknowledgement.
type reader struct {
	name        string
	start, stop func()
	grouped     bool
	settled     sync.Map // record number to bool; present once delivered
}

// settleFunc commits or acknowledges records, and reports whether the broker confirmed it.
type settleFunc func(*kgo.Client, []*kgo.Record) bool

// addReader starts a reader. Without settle it has no group, and must get each record only once.
func (l *load) addReader(name string, settle settleFunc, options ...kgo.Opt) {
	r := &reader{name: name, grouped: settle != nil}
	poll := func(ctx context.Context, cl *kgo.Client) (replace bool) {
		records := cl.PollFetches(ctx).Records()
		confirmed := settle == nil || settle(cl, records)
		for _, record := range records {
			number, err := strconv.Atoi(string(record.Value))
			if before, _ := r.settled.Swap(number, confirmed); err != nil || aborted(number) || before == true {
				l.t.Errorf("%s got record %q (partition %d, offset %d), which is aborted or a duplicate", name, record.Value, record.Partition, record.Offset)
			}
		}
		return false
	}
	r.start = func() { r.stop = l.repeat(poll, options...) }
	r.start()
	l.readers = append(l.readers, r)
}

func (l *load) addGroup(name string, options ...kgo.Opt) {
	l.addReader(name, func(cl *kgo.Client, records []*kgo.Record) bool {
		defer cl.AllowRebalance()
		return cl.CommitRecords(l.t.Context(), records...) == nil
	}, append(options, kgo.ConsumerGroup(name), kgo.ConsumeTopics(ordersTopic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll())...)
}

func (l *load) addShareGroup(m *machine, name string) {
	m.shell("sluice config set group " + name + " share.auto.offset.reset=earliest share.isolation.level=read_committed share.record.lock.duration.ms=15000")
	var failed atomic.Bool
	l.addReader(name, func(cl *kgo.Client, records []*kgo.Record) bool {
		for _, r := range records {
			r.Ack(kgo.AckAccept)
		}
		return cl.FlushAcks(l.t.Context()) == nil && !failed.Swap(false)
	}, kgo.ShareGroup(name), kgo.ConsumeTopics(ordersTopic), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		if !results.Ok() {
			failed.Store(true)
		}
	}))
}

// awaitProgress waits until every reader has records that are not produced yet. It then replaces
// the group members, so that they resume from the state that the coordinator has loaded.
func (l *load) awaitProgress() {
	l.t.Helper()
	l.awaitRead(int(l.produced.Load()) + 3*transactionSize)
	for _, r := range l.readers {
		if r.grouped {
			r.stop()
			r.start()
		}
	}
}

func (l *load) awaitRead(end int) {
	l.t.Helper()
	sluicetest.Eventually(l.t, patience, func(context.Context) error {
		if l.t.Failed() {
			l.t.FailNow()
		}
		for _, r := range l.readers {
			for number := range end {
				if _, delivered := r.settled.Load(number); !delivered && !aborted(number) {
					return fmt.Errorf("%s lacks record %d of %d", r.name, number, l.produced.Load())
				}
			}
		}
		return nil
	})
}

// finish stops the producer, reads the whole topic once more and stops the readers.
func (l *load) finish() {
	l.t.Helper()
	l.stopProducer()
	l.addReader("the final read", nil, kgo.ConsumeTopics(ordersTopic))
	l.awaitRead(int(l.produced.Load()))
	for _, r := range l.readers {
		r.stop()
	}
	l.t.Logf("%d transactions, checked by %d readers", l.produced.Load()/transactionSize, len(l.readers))
	l.readers = nil
}
