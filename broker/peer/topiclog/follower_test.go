package topiclog_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"sluice/broker/peer/topiclog"
	"sluice/internal/clock"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

var errLost = errors.New("lost")

// faultyLog is a Log in memory that delays and loses requests and responses.
type faultyLog struct {
	mu       sync.Mutex
	random   *rand.Rand
	lossRate float64
	batches  []record.Batch
	end      int64
	epoch    record.LeaderEpoch
	late     sync.WaitGroup
	maxCount int32 // of a batch's records; 0 for no limit
}

func (l *faultyLog) chance() (lost bool, delay time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.random.Float64() < l.lossRate, time.Duration(l.random.Int64N(int64(10 * time.Millisecond)))
}

func (l *faultyLog) travel() error {
	lost, delay := l.chance()
	_ = clock.Sleep(context.Background(), clock.System(), delay)
	if lost {
		return errLost
	}
	return nil
}

func (*faultyLog) Name() string { return "t" }

func (*faultyLog) ID() uuid.UUID { return uuid.UUID{1} }

func (*faultyLog) Prepare(context.Context) error { return nil }

func (l *faultyLog) Confirm(context.Context, topiclog.Head) error { return l.travel() }

func (l *faultyLog) Head(context.Context) (topiclog.Head, error) {
	l.mu.Lock()
	head := topiclog.Head{Topic: l.ID(), Epoch: l.epoch, End: l.end}
	l.mu.Unlock()
	return head, l.travel()
}

func (l *faultyLog) Read(_ context.Context, _ topiclog.Head, offset int64, lastEpoch record.LeaderEpoch) (data []byte, err error) {
	l.mu.Lock()
	for _, b := range l.batches {
		if b.NextOffset() > offset && len(data) < 1000 {
			data = append(data, b...)
		}
		if b.NextOffset() == offset && b.LeaderEpoch() != lastEpoch {
			err = topiclog.ErrDiverged
		}
	}
	l.mu.Unlock()
	return data, errors.Join(err, l.travel())
}

func (l *faultyLog) Append(_ context.Context, head topiclog.Head, batch record.Batch) (bool, error) {
	if l.travel() != nil { // the caller gives up, and the request arrives later
		l.late.Go(func() {
			_ = l.travel()
			_ = l.append(head, batch)
		})
		return false, errLost
	}
	if err := l.append(head, batch); err != nil {
		return false, err
	}
	return false, l.travel()
}

func (l *faultyLog) append(head topiclog.Head, batch record.Batch) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if head.End != l.end {
		return topiclog.ErrConflict
	}
	if l.maxCount > 0 && batch.Count() > l.maxCount {
		return topiclog.Refusal{Reason: errors.New("too large")}
	}
	batch.SetBaseOffset(l.end)
	batch.SetLeaderEpoch(l.epoch)
	l.batches = append(l.batches, batch)
	l.end = batch.NextOffset()
	return nil
}

// The stages of a subject, which are the values of its records.
const (
	live    = "live"
	deleted = "deleted"
	absent  = "" // a tombstone
)

// lastIDKey is the key of the record that counts the IDs. Every other key is a subject.
const lastIDKey = "last ID"

// directory is a state in which each new subject gets the next ID, and is deleted in two stages.
type directory struct {
	lastID int
	stages map[string]string // by subject
}

func (d *directory) edit() topiclog.Editor[directory] {
	next := &directory{lastID: d.lastID, stages: map[string]string{}}
	maps.Copy(next.stages, d.stages)
	return next
}

func (d *directory) Apply(r record.Record) (err error) {
	switch key := string(r.Key); {
	case key == lastIDKey:
		d.lastID, err = strconv.Atoi(string(r.Value))
	case r.Value == nil:
		delete(d.stages, key)
	default:
		d.stages[key] = string(r.Value)
	}
	return err
}

func (d *directory) Done() *directory { return d }

// advance returns the record that moves a subject from one stage to another. It fails at any other stage.
func (d *directory) advance(subject, from, to string) ([]topiclog.Record, error) {
	if d.stages[subject] != from {
		return nil, fmt.Errorf("%s is at the stage %q, not %q", subject, d.stages[subject], from)
	}
	change := topiclog.Record{Key: []byte(subject)}
	if to != absent {
		change.Value = []byte(to)
	}
	return []topiclog.Record{change}, nil
}

type follower = topiclog.Follower[directory]

func open(t testing.TB, l topiclog.Log) follower {
	f := topiclog.Follow(l, (*directory).edit, (*directory).edit, func() int64 { return 0 }, zap.NewNop())
	t.Cleanup(f.Close)
	return f
}

func register(t testing.TB, f follower, subject string) (id int) {
	err := f.Write(t.Context(), func(d *directory) ([]topiclog.Record, error) {
		id = d.lastID + 1
		records, err := d.advance(subject, absent, live)
		return append(records, topiclog.Record{Key: []byte(lastIDKey), Value: []byte(strconv.Itoa(id))}), err
	})
	if err != nil {
		t.Error(err)
	}
	return id
}

func remove(t testing.TB, f follower, subject string, permanent bool) {
	err := f.Write(t.Context(), func(d *directory) ([]topiclog.Record, error) {
		if permanent {
			return d.advance(subject, deleted, absent)
		}
		return d.advance(subject, live, deleted)
	})
	if err != nil {
		t.Error(err)
	}
}

// subjects returns the live subjects in order.
func subjects(t testing.TB, f follower) []string {
	d, err := f.Latest(t.Context())
	if err != nil {
		t.Error(err)
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.stages)), func(subject string) bool { return d.stages[subject] != live })
}

// A deletion fails if it is applied twice, so it shows that a retry recognizes its own write.
func TestWrites_HappenOnceAndAreReadEverywhere(t *testing.T) {
	const nodes, rounds = 3, 5
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			log := &faultyLog{random: rand.New(rand.NewPCG(seed, 0)), lossRate: 0.2}
			defer log.late.Wait()
			followers := []follower{open(t, log), open(t, log), open(t, log)}
			ids := make([]int, nodes*rounds)
			var writers sync.WaitGroup
			for node, f := range followers {
				writers.Go(func() {
					other := followers[(node+1)%nodes]
					for i := node * rounds; i < (node+1)*rounds; i++ {
						subject := fmt.Sprint("s", i)
						ids[i] = register(t, f, subject)
						if !slices.Contains(subjects(t, other), subject) {
							t.Errorf("seed %d: another node does not see %s", seed, subject)
						}
						remove(t, other, subject, false)
						remove(t, f, subject, true)
					}
				})
			}
			writers.Wait()
			slices.Sort(ids)
			if len(log.batches) != 3*len(ids) || len(slices.Compact(ids)) != len(ids) {
				t.Errorf("seed %d: %d batches, IDs %v", seed, len(log.batches), ids)
			}
		})
	}
}

func TestIdleNode_NoticesWhatItMissed(t *testing.T) {
	for name, alter := range map[string]func(*faultyLog, follower){
		"compaction removed a tombstone": func(log *faultyLog, busy follower) {
			remove(t, busy, "old", false)
			remove(t, busy, "old", true)
			log.batches = nil
		},
		"an unclean election replaced a record": func(log *faultyLog, _ follower) {
			log.batches, log.end = nil, 0
			log.epoch++
		},
	} {
		log := &faultyLog{random: rand.New(rand.NewPCG(1, 0))}
		idle, busy := open(t, log), open(t, log)
		register(t, idle, "old")
		alter(log, busy)
		register(t, busy, "new")
		if got := subjects(t, idle); !slices.Equal(got, []string{"new"}) {
			t.Errorf("%s: subjects %v", name, got)
		}
	}
}

// Each write begins once the one before it is queued. One is refused, one panics, and one's client hangs up.
func TestQueuedWrites_KeepTheirOrderAndShareCommits(t *testing.T) {
	const writes = 60
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			log := &faultyLog{random: rand.New(rand.NewPCG(seed, 0)), lossRate: 0.2}
			if seed%3 == 0 {
				log.maxCount, log.lossRate = 2, 0 // after a lost append, a refusal is repeated until the time is up
			}
			defer log.late.Wait()
			f := open(t, log)
			ids, errs := make([]int, writes), make([]error, writes)
			var writers sync.WaitGroup
			for i := range writes {
				ctx, hangUp := context.WithCancel(t.Context())
				queued, runs := make(chan struct{}), 0
				writers.Go(func() {
					defer hangUp()
					errs[i] = f.Write(topiclog.WhenQueued(ctx, func() { close(queued) }), func(d *directory) ([]topiclog.Record, error) {
						runs++
						switch {
						case runs > 1 && i == 10:
							return nil, errors.New("refused")
						case runs > 1 && i == 20:
							panic("bug")
						case runs > 1 && i == 30:
							hangUp()
						}
						ids[i] = d.lastID + 1
						records, err := d.advance(fmt.Sprint(i), absent, live)
						return append(records, topiclog.Record{Key: []byte(lastIDKey), Value: []byte(strconv.Itoa(ids[i]))}), err
					})
				})
				<-queued
			}
			writers.Wait()
			stored, last := subjects(t, f), 0
			for i, err := range errs {
				if i != 30 && (slices.Contains(stored, fmt.Sprint(i)) != (err == nil) || err != nil && i != 10 && i != 20) {
					t.Errorf("seed %d: write %d returns %v, and %v are stored", seed, i, err, stored)
				}
				if err == nil && ids[i] <= last {
					t.Errorf("seed %d: write %d is out of order: %v", seed, i, ids)
				}
				if err == nil {
					last = ids[i]
				}
			}
			if log.maxCount == 0 && len(log.batches) > writes*2/3 {
				t.Errorf("seed %d: %d commits", seed, len(log.batches))
			}
		})
	}
}
