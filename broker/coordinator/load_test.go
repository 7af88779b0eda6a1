package coordinator

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

func TestRuntime_AMoveDuringSubmitAllIsNoError(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		core, logs := observer.New(zap.ErrorLevel)
		f.options.Log = zap.New(core)
		f.Load(0, 1, f.log)
		f.want(f.add("a"), nil)
		f.log.readGate = make(chan struct{})
		f.reopen(2)
		f.SubmitAll("all", func(*list, int64) (machine.Effects, error) { return machine.Effects{}, nil })
		f.Unload(0, 3)
		close(f.log.readGate)
		synctest.Wait()
		if logs.Len() > 0 {
			t.Errorf("logged %v", logs.All())
		}
	})
}

func TestRuntime_Loading(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		f.Load(0, 1, f.log)
		for i := range 10 {
			f.want(f.add(fmt.Sprint(i)), nil)
		}
		f.log.readGate = make(chan struct{})
		f.reopen(2)
		f.want(f.add("early"), kerr.CoordinatorLoadInProgress)
		f.want(f.park(), kerr.CoordinatorLoadInProgress)
		f.SubmitAll("all", func(*list, int64) (machine.Effects, error) { return machine.Effects{Records: records("deferred")}, nil })
		close(f.log.readGate)
		synctest.Wait()
		f.want(f.add("late"), nil)
		f.wantValues("0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "deferred", "late")

		// The same or an earlier epoch changes nothing.
		parked := f.park()
		f.Load(0, 2, f.log)
		f.Load(0, 1, f.log)
		f.Unload(0, 1)
		f.waits(parked)
		f.reopen(3)
		f.want(parked, kerr.NotCoordinator)
	})
}

// Records of unknown types are skipped; transactions take effect with their markers.
func TestRuntime_LoadsWhatItCanRead(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fixture) {
		write := func(options record.BuilderOptions, records ...record.Record) {
			t.Helper()
			b, err := record.NewBuilder(options).Add(records...).Build()
			if err != nil {
				t.Fatal(err)
			}
			if _, err := f.log.Append(b, record.Verification{}, time.Now().UnixMilli()); err != nil {
				t.Fatal(err)
			}
		}
		plain := record.BuilderOptions{ProducerID: -1, ProducerEpoch: -1, BaseSequence: -1}
		key := func(kind byte) []byte { return []byte{0, kind} }
		write(plain, record.Record{Key: key(1), Value: []byte("a")}, record.Record{Key: key(9), Value: []byte("unknown")},
			record.Record{Key: key(1)})
		for id, commit := range map[record.ProducerID]bool{7: true, 8: false} {
			txn := record.BuilderOptions{ProducerID: id, ProducerEpoch: 1, BaseSequence: 0, Transactional: true}
			write(txn, record.Record{Key: key(1), Value: fmt.Appendf(nil, "of %d", id)})
			txn.Control, txn.BaseSequence = true, -1
			write(txn, record.ControlRecord(record.EndTxnMarker{Commit: commit}, 1))
		}
		f.reopen(1)
		f.wantValues("a", "")
		var committed []string
		f.Each(t.Context(), func(_ int32, m *list) { committed = m.committed })
		if !slices.Equal(committed, []string{"of 7"}) {
			t.Errorf("committed %q", committed)
		}
	})
}

// Compaction may have left nothing before the active segment, which has nothing either when its records were lost with the machine's power.
func TestRuntime_LoadsALogThatEndsWithAGap(t *testing.T) {
	for _, values := range [][]string{nil, {"a", "b"}} {
		inBubble(t, func(t *testing.T, f *fixture) {
			f.Load(0, 1, f.log)
			for _, v := range values {
				f.want(f.add(v), nil)
			}
			f.Unload(0, 1)
			synctest.Wait()
			if err := f.log.Close(); err != nil {
				t.Fatal(err)
			}
			for _, name := range []string{"00000000000000000000.log", "00000000000000000010.log"} {
				file, err := f.fs.OpenFile("__consumer_offsets-0/"+name, os.O_CREATE|os.O_RDWR, 0o644)
				if err != nil {
					t.Fatal(err)
				}
				file.Close()
			}
			f.log = openTestLog(t, f.fs)
			f.reopen(2)
			f.wantValues(values...)
			f.want(f.add("c"), nil)
			f.wantValues(append(values, "c")...)
		})
	}
}

// damagedLog returns another batch in place of its contents until it is repaired.
type damagedLog struct {
	*testLog
	damaged  record.Batch
	repaired atomic.Bool
}

func (l *damagedLog) Read(offset int64, maxBytes int) ([]byte, error) {
	if l.repaired.Load() {
		return l.testLog.Read(offset, maxBytes)
	}
	return l.damaged, nil
}

func TestRuntime_DamageFailsTheLoadUntilRepaired(t *testing.T) {
	unparsable, err := newBuilder(0).Add(record.Record{Key: []byte{0, 1}, Value: []byte("old")},
		record.Record{Key: []byte{0, 2}, Value: []byte("new")}).Build()
	if err != nil {
		t.Fatal(err)
	}
	corrupt := slices.Clone(unparsable)
	corrupt[len(corrupt)-2] ^= 1
	for want, damaged := range map[string]record.Batch{
		"__consumer_offsets-0: batch at offset 0: record at offset 1": unparsable,
		"__consumer_offsets-0: batch at offset 0: checksum":           corrupt,
	} {
		inBubble(t, func(t *testing.T, f *fixture) {
			core, logs := observer.New(zap.ErrorLevel)
			f.options.Log = zap.New(core)
			f.Load(0, 1, f.log)
			f.want(f.add("old", "new"), nil)

			log := &damagedLog{testLog: f.log, damaged: damaged}
			f.Load(0, 2, log)
			synctest.Wait()
			f.SubmitAll("all", func(*list, int64) (machine.Effects, error) { return machine.Effects{Records: records("deferred")}, nil })
			f.wantAfter(f.add("refused"), time.Minute, kerr.CoordinatorLoadInProgress)
			if n := logs.Len(); n < 2 || n > 10 {
				t.Fatalf("%d failed loads in a minute, want retries with backoff", n)
			}
			if got := fmt.Sprint(logs.All()[0].ContextMap()["error"]); !strings.HasPrefix(got, want) {
				t.Errorf("error %q, want %q", got, want)
			}

			log.repaired.Store(true)
			f.wantAfter(f.add("refused"), maxLoadBackoffMs*time.Millisecond, kerr.CoordinatorLoadInProgress)
			f.wantValues("old", "new", "deferred")
		})
	}
}
