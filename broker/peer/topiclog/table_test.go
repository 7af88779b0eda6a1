package topiclog_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"sluice/broker/peer/topiclog"
	"sluice/protocol/record"
)

func openTable(t testing.TB, l topiclog.Log) *topiclog.Table {
	table := topiclog.NewTable(l, func() int64 { return 0 }, zap.NewNop())
	t.Cleanup(table.Close)
	return table
}

func lists(table *topiclog.Table) topiclog.Section[[]string] {
	return topiclog.Section[[]string]{Table: table, Prefix: "list/", Patience: time.Hour}
}

func adding(item string) func(*[]string) (*[]string, error) {
	return func(old *[]string) (*[]string, error) {
		if old == nil {
			return &[]string{item}, nil
		}
		return new(append(*old, item)), nil
	}
}

// compact drops the superseded batches, of one record each, that end below an offset.
func (l *faultyLog) compact(below int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	keyOf := func(b record.Batch) (key string) {
		for r := range b.Records(0) {
			key = string(r.Key)
		}
		return key
	}
	last := map[string]int64{}
	for _, b := range l.batches {
		last[keyOf(b)] = b.NextOffset()
	}
	l.batches = slices.DeleteFunc(l.batches, func(b record.Batch) bool { return b.NextOffset() < min(below, last[keyOf(b)]) })
}

// Writers on several nodes add distinct items to a few lists, while requests are lost, nodes restart in
// the middle of calls, callers give up, and the log is compacted.
func TestTable_LosesNoAcknowledgedUpdate(t *testing.T) {
	const nodes, writers, phases, updates = 3, 6, 3, 6
	outcomes := map[string]int{}
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			log := &faultyLog{random: rand.New(rand.NewPCG(seed, 0)), lossRate: 0.15}
			var tables [nodes]atomic.Pointer[topiclog.Table]
			for i := range tables {
				tables[i].Store(openTable(t, log))
			}
			var mu sync.Mutex
			outcome := map[string]string{} // by item, which begins with its key
			write := func(random *rand.Rand, item string) {
				node, key := &tables[random.IntN(nodes)], item[:1]
				if random.IntN(8) == 0 {
					node.Swap(openTable(t, log)).Close()
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(20+random.IntN(1000))*time.Millisecond)
				defer cancel()
				result := "acknowledged"
				if failure, failed := errors.AsType[*topiclog.Failure](lists(node.Load()).Update(ctx, key, adding(item))); failed {
					result = map[bool]string{true: "in doubt", false: "failed"}[failure.Kind == topiclog.InDoubt]
				}
				list, err := lists(tables[random.IntN(nodes)].Load()).Get(t.Context(), key)
				if result == "acknowledged" && err == nil && (list == nil || !slices.Contains(*list, item)) {
					t.Errorf("seed %d: a later read lacks %s", seed, item)
				}
				mu.Lock()
				defer mu.Unlock()
				outcome[item] = result
				outcomes[result]++
			}
			for phase := range phases {
				var all sync.WaitGroup
				for writer := range writers {
					random := rand.New(rand.NewPCG(seed, uint64(1+phase*writers+writer)))
					all.Go(func() {
						for i := range updates {
							write(random, fmt.Sprintf("%c.%d.%d.%d", 'a'+random.IntN(3), phase, writer, i))
						}
					})
				}
				all.Wait()
				log.late.Wait()
				log.compact(log.end - int64(phase))
			}
			for i := range tables {
				values, err := lists(tables[i].Load()).All(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				stored := map[string]int{}
				for _, list := range values {
					for _, item := range *list {
						stored[item]++
					}
				}
				for item, result := range outcome {
					if n := stored[item]; n > 1 || n == 0 && result == "acknowledged" || n == 1 && result == "failed" {
						t.Errorf("seed %d: node %d has %s %d times, whose update was %s", seed, i, item, n, result)
					}
				}
			}
		})
	}
	if len(outcomes) != 3 {
		t.Errorf("the model has only reached the outcomes %v", outcomes)
	}
}

func TestSection_KeepsToItsKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{random: rand.New(rand.NewPCG(1, 0))}
		table, ctx := openTable(t, log), t.Context()
		set := func(prefix, key string, value *int) error {
			return topiclog.Section[int]{Table: table, Prefix: prefix, Patience: time.Hour}.Update(ctx, key, func(*int) (*int, error) { return value, nil })
		}
		refusal := errors.New("no")
		err := errors.Join(
			lists(table).Update(ctx, "a", adding("x")), set("list/", "spoilt", new(1)), set("number/", "a", new(1)), set("number/", "a", nil),
			set("number/", "b", new(2)), set("number/", "b", new(2)), set("number/", "missing", nil),
		)
		if err != nil || len(log.batches) != 5 {
			t.Fatalf("%d batches, want 5: %v", len(log.batches), err)
		}
		if err := lists(table).Update(ctx, "a", func(*[]string) (*[]string, error) { return nil, refusal }); err != refusal {
			t.Errorf("got %v, want the change's own error", err)
		}
		if err := lists(table).Update(ctx, "spoilt", adding("x")); err == nil {
			t.Error("an update has replaced a value that it cannot decode")
		}
		if values, err := lists(table).All(ctx); err == nil || fmt.Sprint(slices.Collect(maps.Keys(values))) != "[a]" {
			t.Errorf("the lists are %v, %v", values, err)
		}
		if values, err := (topiclog.Section[int]{Table: table, Prefix: "number/", Patience: time.Hour}).All(ctx); err != nil || len(values) != 1 || *values["b"] != 2 {
			t.Errorf("the numbers are %v, %v", values, err)
		}
	})
}

func TestSection_CompressesALargeValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &faultyLog{random: rand.New(rand.NewPCG(1, 0))}
		large := slices.Repeat([]string{"partition"}, 200_000)
		err := lists(openTable(t, log)).Update(t.Context(), "a", func(*[]string) (*[]string, error) { return &large, nil })
		if err != nil || len(log.batches[0]) > 1_000_000 {
			t.Fatalf("the batch would exceed max.message.bytes: %v", err)
		}
		if read, err := lists(openTable(t, log)).Get(t.Context(), "a"); err != nil || !slices.Equal(*read, large) {
			t.Errorf("another node reads another value: %v", err)
		}
	})
}

// replacedLeader is the log of a paused leader, which is empty until another replica contradicts it.
type replacedLeader struct {
	*faultyLog
	noticed atomic.Bool
}

func (l *replacedLeader) Head(ctx context.Context) (topiclog.Head, error) {
	head, err := l.faultyLog.Head(ctx)
	if !l.noticed.Load() {
		head.End = 0
	}
	return head, err
}

func (l *replacedLeader) Confirm(context.Context, topiclog.Head) error {
	if l.noticed.Swap(true) {
		return nil
	}
	return errors.New("another broker leads")
}

func TestSection_DoesNotTrustAReplacedLeader(t *testing.T) {
	type section = topiclog.Section[[]string]
	for name, read := range map[string]func(context.Context, section) (*[]string, error){
		"Get": func(ctx context.Context, s section) (*[]string, error) { return s.Get(ctx, "a") },
		"All": func(ctx context.Context, s section) (*[]string, error) {
			all, err := s.All(ctx)
			return all["a"], err
		},
		"Update": func(ctx context.Context, s section) (seen *[]string, err error) {
			err = s.Update(ctx, "a", func(old *[]string) (*[]string, error) {
				seen = old
				return old, nil
			})
			return seen, err
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := &faultyLog{random: rand.New(rand.NewPCG(1, 0))}
			paused := &replacedLeader{faultyLog: log}
			if err := lists(openTable(t, log)).Update(t.Context(), "a", adding("x")); err != nil {
				t.Fatal(err)
			}
			if seen, err := read(t.Context(), lists(openTable(t, paused))); err != nil || seen == nil {
				t.Errorf("%s misses an acknowledged update: %v", name, err)
			}
		})
	}
}
