package replica

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// After a power failure the log holds at least what its flush settings promise, and nothing torn.
func TestPowerFailure_ByFlushSetting(t *testing.T) {
	for _, test := range []struct {
		name      string
		configure func(*partlog.Config)
		then      func(w *world)
		least     int64 // of seven records
	}{
		{"page cache", func(*partlog.Config) {}, func(*world) {}, 0},
		{"flush.messages=3", func(c *partlog.Config) { c.FlushMessages = 3 }, func(*world) {}, 6},
		{"flush.messages=1", func(c *partlog.Config) { c.FlushMessages = 1 }, func(*world) {}, 7},
		{"flush.ms, before it has passed", func(c *partlog.Config) { c.FlushMs = 1000 }, func(w *world) { w.nowMs += 999; w.set.janitor.flushDue() }, 0},
		{"flush.ms, after it has passed", func(c *partlog.Config) { c.FlushMs = 1000 }, func(w *world) { w.nowMs += 1001; w.set.janitor.flushDue() }, 7},
		{"a clean stop", func(*partlog.Config) {}, func(w *world) {
			if err := w.set.Close(); err != nil {
				t.Error(err)
			}
		}, 7},
	} {
		t.Run(test.name, func(t *testing.T) {
			mem := vfs.NewMem()
			w := newWorld(t, mem)
			config := w.config("t")
			test.configure(&config.Log)
			w.configs["t"] = config
			w.apply(topicRecords("t", topicID(1), 1)...)
			for i := range 7 {
				w.append(w.get("t", 0), fmt.Sprint(i))
			}
			test.then(w)
			for seed := range uint64(20) {
				after := &world{t: t, fs: mem.CrashClone(vfs.CrashConfig{Rand: rand.New(rand.NewPCG(seed, 0))}), dirs: w.dirs, machine: w.machine, configs: w.configs, nowMs: w.nowMs}
				after.start()
				r := after.get("t", 0)
				end := r.LogEndOffset()
				if end < test.least || end > 7 {
					t.Fatalf("the log ends at %d, want %d at least", end, test.least)
				}
				if got, all := after.read(r, 0), []string{"0", "1", "2", "3", "4", "5", "6"}; !slices.Equal(got, all[:end]) {
					t.Fatalf("read %v of a log that ends at %d", got, end)
				}
				if got := after.append(r, "next"); got.BaseOffset != end {
					t.Fatalf("appended at %d, want %d", got.BaseOffset, end)
				}
			}
		})
	}
}

// With flush.messages=1, a power failure loses no acknowledged or visible record.
func TestFlushBeforeAcknowledgement(t *testing.T) {
	mem := vfs.NewMem()
	w := newWorld(t, mem)
	durable := w.config("t")
	durable.Log.FlushMessages = 1
	w.configs["t"] = durable
	w.apply(topicRecords("t", topicID(1), 1)...)
	r := w.get("t", 0)
	for i := range 5 {
		if result := w.append(r, fmt.Sprint(i)); result.HighWatermark != int64(i+1) {
			t.Errorf("append %d: high watermark %d", i, result.HighWatermark)
		}
		w.fs = mem.CrashClone(vfs.CrashConfig{})
		after := &world{t: t, fs: w.fs, dirs: w.dirs, machine: w.machine, configs: w.configs, nowMs: w.nowMs}
		after.start()
		if got := after.get("t", 0); got.LogEndOffset() != int64(i+1) || got.HighWatermark() != int64(i+1) {
			t.Fatalf("after a power failure the log ends at %d and is committed to %d, want %d", got.LogEndOffset(), got.HighWatermark(), i+1)
		}
	}
}

// A retry also waits for the flush of the original batch.
func TestFlushBeforeAcknowledgement_OfADuplicate(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	config := w.config("t")
	config.Log.FlushMessages = 1
	w.configs["t"] = config
	w.apply(topicRecords("t", topicID(1), 1)...)
	r := w.get("t", 0)
	sent := func() record.Batch {
		b, err := record.NewBuilder(record.BuilderOptions{ProducerID: 7, LeaderEpoch: record.NoLeaderEpoch}).Add(record.Record{Value: []byte("a")}).Build()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	appendTo := func(l *partlog.Log, epoch record.LeaderEpoch) (partlog.AppendInfo, error) {
		return l.AppendAsLeader(sent(), epoch, record.Client, w.nowMs)
	}
	leader := partition.AppendQuery{RequiredAcks: 1, LeaderEpoch: record.NoLeaderEpoch}
	if _, err := r.append(leader, appendTo, config, w.nowMs); err != nil { // and not flushed yet
		t.Fatal(err)
	}
	if result, err := r.Append(sent(), leader, record.Client, w.nowMs); err != nil || !result.Duplicate || r.log().RecoveryPoint() != 1 {
		t.Errorf("%+v, %v; flushed up to %d, want 1", result, err, r.log().RecoveryPoint())
	}
}

// Appends that arrive during a sync share the next one.
func TestFlushBeforeAcknowledgement_IsShared(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	var syncs atomic.Int32
	underWay, goOn := make(chan struct{}), make(chan struct{})
	fs.SetInject(func(op errorfs.Op, path string, _ int) error {
		if op == errorfs.OpSync && strings.HasSuffix(path, ".log") && syncs.Add(1) == 1 {
			close(underWay)
			<-goOn
		}
		return nil
	})
	w := newWorld(t, fs)
	config := w.config("t")
	config.Log.FlushMessages = 1
	w.configs["t"] = config
	w.set.options.Changed = func(uint64) {}
	w.apply(topicRecords("t", topicID(1), 1)...)
	r := w.get("t", 0)
	const writers = 50
	var wait sync.WaitGroup
	write := func() {
		wait.Go(func() {
			if result, err := r.Append(batch(t, "v"), anyone, record.Client, w.nowMs); err != nil || result.HighWatermark <= result.LastOffset {
				t.Errorf("%+v %v", result, err)
			}
		})
	}
	write()
	<-underWay
	for range writers - 1 {
		write()
	}
	for r.LogEndOffset() < writers {
		runtime.Gosched()
	}
	if at := r.HighWatermark(); at != 0 {
		t.Errorf("readers see up to %d before anything is flushed", at)
	}
	close(goOn)
	wait.Wait()
	if n := syncs.Load(); n != 2 {
		t.Errorf("%d syncs for %d writers, want 2", n, writers)
	}
}
