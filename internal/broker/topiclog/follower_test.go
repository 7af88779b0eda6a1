package topiclog_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"sluice/internal/addon/registry/catalog"
	"sluice/internal/addon/registry/schema/format"
	"sluice/internal/addon/registry/store"
	"sluice/internal/base/clock"
	"sluice/internal/broker/topiclog"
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
	batch.SetBaseOffset(l.end)
	batch.SetLeaderEpoch(l.epoch)
	l.batches = append(l.batches, batch)
	l.end = batch.NextOffset()
	return nil
}

func open(t testing.TB, l topiclog.Log) *store.Store {
	s := store.New(l, func() int64 { return 0 }, zap.NewNop())
	t.Cleanup(s.Close)
	return s
}

func register(t testing.TB, s *store.Store, subject string) (id int32) {
	err := s.Write(t.Context(), func(c *catalog.Catalog) ([]catalog.Record, error) {
		text := `{"type":"fixed","size":1,"name":"` + subject + `"}`
		v, records, err := c.Register(format.Parse, subject, catalog.Proposal{Definition: catalog.Definition{Text: text}})
		if err == nil {
			id = v.ID
		}
		return records, err
	})
	if err != nil {
		t.Error(err)
	}
	return id
}

func remove(t testing.TB, s *store.Store, subject string, permanent bool) {
	err := s.Write(t.Context(), func(c *catalog.Catalog) ([]catalog.Record, error) {
		_, records, err := c.DeleteSubject(subject, permanent)
		return records, err
	})
	if err != nil {
		t.Error(err)
	}
}

func subjects(t testing.TB, s *store.Store) []string {
	c, err := s.Latest(t.Context())
	if err != nil {
		t.Error(err)
		return nil
	}
	return c.Subjects("", catalog.Live)
}

// A deletion fails if it is applied twice, so it shows that a retry recognizes its own write.
func TestWrites_HappenOnceAndAreReadEverywhere(t *testing.T) {
	const nodes, rounds = 3, 5
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			log := &faultyLog{random: rand.New(rand.NewPCG(seed, 0)), lossRate: 0.2}
			defer log.late.Wait()
			stores := []*store.Store{open(t, log), open(t, log), open(t, log)}
			ids := make([]int32, nodes*rounds)
			var writers sync.WaitGroup
			for node, s := range stores {
				writers.Go(func() {
					other := stores[(node+1)%nodes]
					for i := node * rounds; i < (node+1)*rounds; i++ {
						subject := fmt.Sprint("s", i)
						ids[i] = register(t, s, subject)
						if !slices.Contains(subjects(t, other), subject) {
							t.Errorf("seed %d: another node does not see %s", seed, subject)
						}
						remove(t, other, subject, false)
						remove(t, s, subject, true)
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
	for name, alter := range map[string]func(*faultyLog, *store.Store){
		"compaction removed a tombstone": func(log *faultyLog, busy *store.Store) {
			remove(t, busy, "old", false)
			remove(t, busy, "old", true)
			log.batches = nil
		},
		"an unclean election replaced a record": func(log *faultyLog, _ *store.Store) {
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
