package afterloss

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/broker/peer/noderpc"
	"sluice/broker/service"
	"sluice/broker/txnflow"
	"sluice/internal/wake"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
	"sluice/storage/producer"
)

// TransactionOptions holds the dependencies of Transactions.
type TransactionOptions struct {
	Markers *txnflow.MarkerWriter // also has the broker's replicas, metadata, time and log
	Brokers backend.Peers         // reaches this broker too
	Config  func() *config.Broker
	// CatchUp returns nil once the metadata has all that the controller had committed at the call.
	CatchUp func(context.Context) error
}

// Transactions compares the transactional producers of a broker's partitions with their coordinators, and
// ends the transactions that no coordinator will end.
//
// A log loses records only when its leader changes. So a partition is due for a check when this broker
// takes it over, and when any transaction coordinator moves. Until then, its producers' batches and commit
// markers wait for one attempt. They go on if that fails: an unavailable coordinator must not stop a
// transaction, and it begins no other meanwhile.
type Transactions struct {
	o    TransactionOptions
	pace pace

	anyDue atomic.Bool // len(due) > 0, for writes that should take no lock

	mu      sync.Mutex
	due     map[topicpartition.Name]*check // nil if empty; Apply adds a check, and Step removes it when it is complete
	waiting []func()                       // for the end of the next step
	ended   bool                           // set by End; nothing waits afterwards
}

var _ backend.ProducerChecks = (*Transactions)(nil)

// check is what remains to do for one partition.
type check struct {
	term
	// pending is nil until the log has been read, and then has its unchecked producers. Step replaces it
	// under Transactions.mu, and never changes it in place.
	pending map[record.ProducerID]bool
	warned  []record.ProducerID // those that Step has warned of
}

// NewTransactions returns the service of one broker.
func NewTransactions(o TransactionOptions) *Transactions {
	return &Transactions{o: o, pace: pace{changed: wake.NewSignal()}}
}

// Apply notes the partitions that a delta makes due. It must precede the replicas' Apply, or a write
// could overtake the check.
func (t *Transactions) Apply(d *metadata.Delta) {
	self := t.o.Markers.NodeID
	coordinatorMoved := slices.ContainsFunc(d.TopicsDeleted, func(t *metadata.Topic) bool { return t.Name == txn.Topic })
	var terms []term
	for term, p := range newTerms(d) {
		coordinatorMoved = coordinatorMoved || term.Topic == txn.Topic
		if p.Leader == self {
			terms = append(terms, term)
		}
	}
	if coordinatorMoved {
		terms = ledTerms(d.Next, self)
	}
	if len(terms) == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.due == nil {
		t.due = make(map[topicpartition.Name]*check, len(terms))
	}
	for _, term := range terms {
		t.due[term.Name] = &check{term: term}
	}
	t.anyDue.Store(true)
	t.pace.changed.Notify()
}

func ledTerms(image *metadata.Image, self metadata.BrokerID) (terms []term) {
	for topic := range image.Topics() {
		for i := range topic.Partitions {
			if topic.Partitions[i].Leader == self {
				terms = append(terms, termOf(topic, int32(i)))
			}
		}
	}
	return terms
}

// Unchecked implements backend.ProducerChecks.
func (t *Transactions) Unchecked(topic string, index int32, id record.ProducerID) bool {
	if !t.anyDue.Load() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.due[topicpartition.Of(topic, index)]
	return c != nil && (c.pending == nil || c.pending[id])
}

// Await implements backend.ProducerChecks.
func (t *Transactions) Await(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		go f()
		return
	}
	t.waiting = append(t.waiting, f)
	t.pace.changed.Notify()
}

// End releases the writes that wait for a step which will not come.
func (t *Transactions) End() {
	t.mu.Lock()
	t.ended = true
	t.mu.Unlock()
	release(t.takeWaiting())
}

func (t *Transactions) takeWaiting() []func() {
	t.mu.Lock()
	defer t.mu.Unlock()
	waiting := t.waiting
	t.waiting = nil
	return waiting
}

func release(waiting []func()) {
	for _, f := range waiting {
		go f()
	}
}

// Step makes one attempt at all checks that are due.
func (t *Transactions) Step(ctx context.Context) (service.Due, error) {
	defer release(t.takeWaiting())
	if wrote := t.attempt(ctx); wrote {
		t.attempt(ctx) // tells the coordinators of the epochs that the markers have raised
	}
	return t.pace.next(!t.anyDue.Load()), nil
}

// attempt reports whether it has tried to write a marker.
func (t *Transactions) attempt(ctx context.Context) (wrote bool) {
	t.mu.Lock()
	checks := slices.Collect(maps.Values(t.due))
	t.mu.Unlock()
	remaining := map[term]map[record.ProducerID]bool{}
	checkOf := map[term]*check{}
	var entries []*entry
	for _, c := range checks {
		checkOf[c.term] = c
		found, err := t.read(c)
		if err == nil || errors.Is(err, errNoCheck) {
			remaining[c.term] = map[record.ProducerID]bool{}
			entries = append(entries, found...)
		}
	}

	verdicts := t.decide(ctx, entries)
	var writes sync.WaitGroup
	for i, e := range entries {
		if verdicts[i].action != leave {
			remaining[e.term][e.ProducerID] = true
		}
		if c := checkOf[e.term]; verdicts[i].unproven && !slices.Contains(c.warned, e.ProducerID) {
			c.warned = append(c.warned, e.ProducerID)
			t.logOf(e).Warn("cannot tell whether a repeated commit is that of the open transaction; " +
				"if the transaction log has lost records, it can include the producer's next transaction, so check the records from start_offset on")
		}
		if verdicts[i].action == writeMarker {
			writes.Go(func() { t.write(ctx, e, verdicts[i]) })
			wrote = true
		}
	}
	writes.Wait()
	t.update(checks, remaining)
	return wrote
}

// update leaves the checks that remaining lacks as they are.
func (t *Transactions) update(checks []*check, remaining map[term]map[record.ProducerID]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range checks {
		pending, wasRead := remaining[c.term]
		if !wasRead || t.due[c.Name] != c { // a coordinator that has moved since may know less
			continue
		}
		c.pending = pending
		if len(pending) == 0 {
			delete(t.due, c.Name)
		}
	}
	if len(t.due) == 0 {
		t.due = nil // a map does not return the memory of deleted keys
		t.anyDue.Store(false)
	}
}

// read returns the entries of a partition that are still to be checked.
func (t *Transactions) read(c *check) (entries []*entry, _ error) {
	w := t.o.Markers
	replica, err := c.open(w.Image(), w.Replicas)
	if err != nil {
		return nil, err
	}
	states, err := replica.ActiveProducers(w.NowMs())
	for _, s := range states {
		// Any client can write another's producer ID outside a transaction, so only a transaction counts.
		isTransactional := s.CurrentTxnFirstOffset >= 0 || s.CoordinatorEpoch >= 0
		if !isTransactional || c.pending != nil && !c.pending[s.ProducerID] {
			continue
		}
		epochEnd := func(epoch record.LeaderEpoch) int64 {
			end, _ := replica.EndOffsetForEpoch(c.leaderEpoch, epoch) // it fails only if the term has ended, and so does write
			return end.EndOffset
		}
		entries = append(entries, &entry{
			term: c.term, State: s, verifies: t.o.Config().TransactionPartitionVerification, epochEnd: epochEnd,
			headerAt: func(offset int64) record.Batch { return c.headerAt(replica, offset) },
		})
	}
	return entries, err
}

// decide returns a verdict for each entry.
func (t *Transactions) decide(ctx context.Context, entries []*entry) []verdict {
	verdicts := t.askAndJudge(ctx, entries)
	if !slices.ContainsFunc(verdicts, func(v verdict) bool { return v.action == writeMarker }) {
		return verdicts
	}
	// With old metadata, the answer may be from a deposed coordinator, which lacks the live transactions.
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := t.o.CatchUp(bounded); err == nil {
		return t.askAndJudge(ctx, entries)
	}
	for i := range verdicts {
		verdicts[i].action = min(verdicts[i].action, askAgain)
	}
	return verdicts
}

func (t *Transactions) askAndJudge(ctx context.Context, entries []*entry) []verdict {
	if len(entries) == 0 {
		return nil
	}
	highest := highestEpochs{}
	for _, e := range entries {
		highest[e.ProducerID] = max(highest[e.ProducerID], e.ProducerEpoch)
	}
	var mu sync.Mutex // guards known
	known := map[record.ProducerID]*losswire.Producer{}
	err := eachCoordinator(t.o.Brokers, t.o.Markers.Image(), txn.Topic, func(c coordinator) error {
		found, err := ask[highestEpochs, losswire.Producer](ctx, c, noderpc.CheckProducers, highest)
		mu.Lock()
		defer mu.Unlock()
		for i := range found {
			known[found[i].ID] = &found[i]
		}
		return err
	})
	verdicts := make([]verdict, len(entries))
	for i, e := range entries {
		// A partition does not know a producer's transactional ID, so any coordinator could have it.
		switch c := known[e.ProducerID]; {
		case c != nil || err == nil:
			verdicts[i] = judge(e, c)
		case errors.Is(err, errPartial):
			verdicts[i].action = askAgain
		}
	}
	return verdicts
}

func (t *Transactions) logOf(e *entry) *zap.Logger {
	return t.o.Markers.Log.With(zap.String("topic", e.Topic), zap.Int32("partition", e.Partition), zap.Int64("producer_id", int64(e.ProducerID)),
		zap.Int16("producer_epoch", int16(e.ProducerEpoch)), zap.Int64("start_offset", e.CurrentTxnFirstOffset))
}

// write carries out a verdict. If it fails, the next attempt finds the same entry.
func (t *Transactions) write(ctx context.Context, e *entry, v verdict) {
	w := t.o.Markers
	replica, err := e.open(w.Image(), w.Replicas)
	var states []producer.State
	if err == nil {
		states, err = replica.ActiveProducers(w.NowMs())
	}
	// Without a loss, the marker has arrived before the coordinator's answer, and another transaction may be open.
	if err != nil || !slices.Contains(states, e.State) {
		return
	}
	log := t.logOf(e)
	marker := &txnflow.Marker{Producer: machine.Producer{ID: e.ProducerID, Epoch: v.epoch}, CoordinatorEpoch: max(e.CoordinatorEpoch, 0), Commit: v.commit}
	done := make(chan struct{})
	w.Write(marker, e.Topic, e.Partition, func(err error) {
		defer close(done)
		switch {
		case err != nil:
		case v.commit:
			log.Warn("committed a transaction whose marker the log has lost")
		case e.inTransaction():
			log.Warn("aborted a transaction that no coordinator will end")
		}
	})
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	select {
	case <-done:
	case <-bounded.Done():
	}
}
