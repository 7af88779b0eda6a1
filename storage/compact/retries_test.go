package compact

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/partlog"
	"sluice/storage/producer"
	"sluice/storage/vfs"
)

// A pair is a leader and a follower, with the batches that the leader has acknowledged. Its model is in
// this package because it needs the real cleaner.
type pair struct {
	t                *testing.T
	random           *rand.Rand
	leader, follower *world
	epoch            record.LeaderEpoch
	maxProducers     int64 // that a log keeps; 0 for no limit
	ageMs            int64 // of the records when they are sent
	sent             map[record.ProducerID][]record.Batch
}

func newPair(t *testing.T, seed uint64, change func(*partlog.Config), maxProducers int64) *pair {
	p := &pair{t: t, random: rand.New(rand.NewPCG(seed, 0)), maxProducers: maxProducers, sent: map[record.ProducerID][]record.Batch{}}
	p.leader, p.follower = newWorld(t, vfs.NewMem()), newWorld(t, vfs.NewMem())
	for _, w := range []*world{p.leader, p.follower} {
		change(w.config)
		p.stop(w)
	}
	return p
}

// backdate moves the clocks ahead of the timestamps of the records.
func (p *pair) backdate(ms int64) {
	p.ageMs = ms
	p.leader.nowMs += ms
	p.follower.nowMs += ms
}

func (p *pair) must(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *pair) open(w *world, o partlog.Options) {
	if p.maxProducers > 0 {
		o.Producers = partlog.NewProducerBudget(p.maxProducers*producer.EntryBytes, func(b partlog.UnverifiedBatch) {
			p.t.Errorf("the log is unsure of %+v", b)
		})
	}
	w.reopen(o)
	if w == p.leader {
		p.lead()
	}
}

func (p *pair) lead() {
	p.epoch++
	p.leader.log.AssignEpochStart(p.epoch, p.leader.log.LogEndOffset())
}

func (p *pair) stop(w *world) {
	p.must(w.log.Close())
	p.open(w, partlog.Options{CleanShutdown: true, RecoveryPoint: w.log.RecoveryPoint()})
}

func (p *pair) kill(w *world) {
	w.log.Discard()
	p.open(w, partlog.Options{RecoveryPoint: w.log.RecoveryPoint()})
}

// Odd producers write in transactions.
func transactional(id record.ProducerID) bool { return id%2 == 1 }

func (p *pair) batch(id record.ProducerID, sequence int32) record.Batch {
	b := record.NewBuilder(record.BuilderOptions{ProducerID: id, BaseSequence: sequence, Transactional: transactional(id)})
	for range 1 + p.random.IntN(3) {
		b.Add(record.Record{TimestampMs: p.leader.nowMs - p.ageMs, Key: fmt.Append(nil, p.random.IntN(3)), Value: []byte("v")})
	}
	batch, err := b.Build()
	p.must(err)
	return batch
}

func (p *pair) nextSequence(id record.ProducerID) int32 {
	if sent := p.sent[id]; len(sent) > 0 {
		return sent[len(sent)-1].LastSequence() + 1
	}
	return 0
}

func (p *pair) send(b record.Batch) (partlog.AppendInfo, error) {
	return p.leader.log.AppendAsLeader(b, p.epoch, record.Client, p.leader.nowMs)
}

func (p *pair) write(id record.ProducerID) {
	for range 1 + p.random.IntN(producer.WindowBatches) {
		b := p.batch(id, p.nextSequence(id))
		if info, err := p.send(b); err != nil || info.Duplicate {
			p.t.Fatalf("the next batch of producer %d: %+v, %v", id, info, err)
		}
		p.sent[id] = append(p.sent[id], b)
	}
}

func (p *pair) commit(id record.ProducerID) {
	if !transactional(id) {
		return
	}
	o := record.BuilderOptions{ProducerID: id, BaseSequence: record.NoSequence, Transactional: true, Control: true}
	b, err := record.NewBuilder(o).Add(record.ControlRecord(record.EndTxnMarker{Commit: true}, p.leader.nowMs)).Build()
	p.must(err)
	_, err = p.leader.log.AppendMarker(b, p.epoch, 0, p.leader.nowMs)
	p.must(err)
}

// replicate copies the leader's log up to an offset. The follower skips what the leader has offloaded.
func (p *pair) replicate(to int64) {
	if p.follower.log.LogEndOffset() < p.leader.log.LocalLogStartOffset() {
		head, err := p.leader.log.Head()
		p.must(err)
		p.must(p.follower.log.StartAfter(head))
	}
	for _, b := range p.leader.batches(p.follower.log.LogEndOffset()) {
		if b.NextOffset() <= to {
			_, err := p.follower.log.AppendAsFollower(b, p.follower.nowMs)
			p.must(err)
		}
	}
}

// elect changes the leader. The old one has some batches that the new one lacks, and truncates them.
func (p *pair) elect(id record.ProducerID) {
	end, replicated := p.leader.log.LogEndOffset(), len(p.sent[id])
	p.replicate(end)
	p.write(id)
	p.sent[id] = p.sent[id][:replicated]
	p.must(p.leader.log.TruncateTo(end))
	p.leader, p.follower = p.follower, p.leader
	p.lead()
}

// shrink compacts or offloads the closed segments, as the log's config has it.
func (p *pair) shrink(w *world) {
	p.must(w.log.Flush())
	if w.config.Compact {
		// The cleaner stays below the high watermark, so an in-sync follower has copied the whole batches.
		p.replicate(p.leader.log.LogEndOffset())
		w.clean()
	}
	if w.config.Tiered {
		_, active := w.log.Closed()
		last := record.NoLeaderEpoch
		for _, e := range w.log.Epochs() {
			if e.StartOffset < active {
				last = e.Epoch
			}
		}
		w.log.SetCopied(active, last)
		_, err := w.log.Retain(w.nowMs, w.highWatermark())
		p.must(err)
	}
}

func (p *pair) step(id record.ProducerID) {
	either := []*world{p.leader, p.follower}[p.random.IntN(2)]
	steps := []func(){
		func() { p.write(id) },
		func() { p.write(id) },
		func() { p.commit(id) },
		func() { p.commit(id | 1) },
		func() { p.stop(either) },
		func() { p.kill(either) },
		func() { p.elect(id) },
		func() { p.replicate(p.random.Int64N(p.leader.log.LogEndOffset() + 1)) },
		func() { either.roll() },
		func() { p.shrink(either) },
	}
	steps[p.random.IntN(len(steps))]()
}

// check retries a producer's last batches in any order, and sends one after a gap.
func (p *pair) check(id record.ProducerID) {
	sent := p.sent[id]
	last := sent[max(len(sent)-producer.WindowBatches, 0):]
	for _, i := range p.random.Perm(len(last)) {
		b := last[i]
		if b.IsTransactional() && b.LastOffset() < max(p.leader.cleanedTo, p.follower.cleanedTo) {
			continue // its transaction has ended, so the producer does not wait for it
		}
		info, err := p.send(slices.Clone(b))
		if err != nil || !info.Duplicate || info.BaseOffset != b.BaseOffset() || info.LastOffset != b.LastOffset() {
			p.t.Fatalf("the retry of producer %d's batch at %d, %d before its last: %+v, %v", id, b.BaseOffset(), len(last)-1-i, info, err)
		}
	}
	if len(sent) == 0 {
		return
	}
	if info, err := p.send(p.batch(id, p.nextSequence(id)+1)); err == nil {
		p.t.Fatalf("producer %d has left a gap: %+v", id, info)
	}
}

// Each of a producer's last five batches gets its original offsets, whatever has happened to the log.
func TestRetries_Model(t *testing.T) {
	const producers, seeds, steps = 8, 40, 120
	const twoDaysMs = 48 * 3_600_000
	forever := func(c *partlog.Config) { c.Compact, c.RetentionMs = false, -1 }
	for name, kind := range map[string]struct {
		change       func(*partlog.Config)
		maxProducers int64
		ageMs        int64
	}{
		"plain":     {change: func(c *partlog.Config) { c.Compact = false }},
		"trimmed":   {change: func(c *partlog.Config) { c.Compact = false }, maxProducers: producers / 2},
		"compacted": {change: func(*partlog.Config) {}},
		"tiered":    {change: func(c *partlog.Config) { c.Compact, c.Tiered, c.LocalRetentionBytes = false, true, 0 }},

		"backfill":         {change: forever, ageMs: twoDaysMs},
		"trimmed backfill": {change: forever, ageMs: twoDaysMs, maxProducers: producers / 2},
		"tiered backfill":  {change: func(c *partlog.Config) { forever(c); c.Tiered, c.LocalRetentionBytes = true, 0 }, ageMs: twoDaysMs},
	} {
		for seed := range uint64(seeds) {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				p := newPair(t, seed, kind.change, kind.maxProducers)
				p.backdate(kind.ageMs)
				for range steps {
					p.step(record.ProducerID(p.random.IntN(producers)))
					p.leader.log.ExpireProducers(p.leader.nowMs)
					p.check(record.ProducerID(p.random.IntN(producers)))
				}
			})
		}
	}
}

// An empty active segment has no file, so the recovery begins in the cleaner's output, whose gaps hide
// the producers' batches.
func TestRetries_AfterAKillThatFollowsACompaction(t *testing.T) {
	for name, between := range map[string]func(*pair){
		"at once":                     func(*pair) {},
		"twice":                       func(p *pair) { p.kill(p.leader) },
		"after a restart and a write": func(p *pair) { p.stop(p.leader); p.write(6) },
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t, 1, func(*partlog.Config) {}, 0)
			p.backdate(48 * 3_600_000)
			for _, id := range []record.ProducerID{2, 4, 2, 4} {
				p.write(id)
			}
			p.leader.roll()
			p.shrink(p.leader)
			between(p)
			p.kill(p.leader)
			p.leader.log.ExpireProducers(p.leader.nowMs)
			for id := range p.sent {
				p.check(id)
				p.write(id)
			}
		})
	}
}
