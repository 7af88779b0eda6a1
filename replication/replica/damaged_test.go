package replica

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/protocol/compress"
	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/vfs"
)

// Reads of a damaged batch fail as corrupt, also after a restart. The rest of the log stays
// readable and writable, and the directory stays online.
func TestDamagedBatch_AffectsOnlyItsReads(t *testing.T) {
	const batches = 12 // in segments of two
	for name, at := range map[string]int64{"format": 16, "codec": record.HeaderBytes} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			w := newWorld(t, mem)
			config := w.config("t")
			w.configs["t"] = config
			w.apply(topicRecords("t", topicID(1), 1)...)
			build := func(i int) record.Batch {
				o := record.Unattributed()
				o.Codec = compress.Gzip
				b, err := record.NewBuilder(o).Add(record.Record{TimestampMs: int64(1000 + i), Value: []byte(strings.Repeat(fmt.Sprint(i%10), 100))}).Build()
				if err != nil {
					t.Fatal(err)
				}
				return b
			}
			size := int64(len(build(0)))
			config.Log.SegmentBytes, config.Log.RetentionMs = int(2*size+size/2), -1
			for i := range batches {
				if _, err := w.get("t", 0).Append(build(i), anyone, record.Client, w.nowMs); err != nil {
					t.Fatal(err)
				}
			}
			if err := w.set.Close(); err != nil {
				t.Fatal(err)
			}
			f, err := mem.OpenFile("/d1/t-0/00000000000000000004.log", os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			var b [1]byte
			if _, err := f.ReadAt(b[:], size+at); err != nil { // of the batch at offset 5
				t.Fatal(err)
			}
			b[0] ^= 0x40
			if _, err := f.WriteAt(b[:], size+at); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				w.start()
				core, logged := observer.New(zap.ErrorLevel)
				w.set.options.Log = zap.New(core)
				r := w.get("t", 0)
				told := 0
				for range 3 {
					if _, err := r.ListOffset(partition.OffsetQuery{TimestampMs: 1005, Isolation: partition.ReadUncommitted, LeaderEpoch: record.NoLeaderEpoch}); err != nil {
						wantErr[*record.Corrupt](t, err)
						told++
					}
					_, slice, err := r.Read(partition.ReadQuery{Offset: 5, MaxBytes: 10, LeaderEpoch: record.NoLeaderEpoch, LastFetchedEpoch: record.NoLeaderEpoch})
					if err != nil {
						wantErr[*record.Corrupt](t, err)
						told++
					}
					slice.Close()
				}
				if told == 0 || logged.Len() != 1 {
					t.Errorf("%d readers were told that it is corrupt; the log has %d lines about it, want one", told, logged.Len())
				}
				if found, err := r.ListOffset(partition.OffsetQuery{TimestampMs: 1008, Isolation: partition.ReadUncommitted, LeaderEpoch: record.NoLeaderEpoch}); err != nil || found.Offset != 8 {
					t.Errorf("search behind it: %+v, %v", found, err)
				}
				if _, err := r.Append(build(20), anyone, record.Client, w.nowMs); err != nil {
					t.Errorf("append: %v", err)
				}
				if w.failed != nil {
					t.Fatalf("a directory went offline: %v", w.failed)
				}
				if err := w.set.Close(); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// A log that fails to open because of its contents does not affect the others in its directory.
func TestDamagedLog_IsOfflineAlone(t *testing.T) {
	mem := vfs.NewMem()
	w := newWorld(t, mem)
	config := w.config("t")
	w.configs["t"] = config
	w.apply(append(topicRecords("t", topicID(1), 1), topicRecords("other", topicID(2), 1)...)...)
	w.append(w.get("other", 0), "a")
	var size int64
	for sequence := range int32(6) {
		b, err := record.NewBuilder(record.BuilderOptions{ProducerID: 7, BaseSequence: sequence}).Add(record.Record{Value: []byte("v")}).Build()
		if err != nil {
			t.Fatal(err)
		}
		size = int64(len(b))
		config.Log.SegmentBytes = 2 * len(b)
		if _, err := w.get("t", 0).Append(b, anyone, record.Client, w.nowMs); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.set.Close(); err != nil {
		t.Fatal(err)
	}
	// Without these, the producer state is rebuilt from the batches, one of which is corrupt.
	for _, snapshot := range []string{"00000000000000000004", "00000000000000000006"} {
		if err := mem.Remove("/d1/t-0/" + snapshot + ".snapshot"); err != nil {
			t.Fatal(err)
		}
	}
	f, err := mem.OpenFile("/d1/t-0/00000000000000000002.log", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{99}, size+16); err != nil {
		t.Fatal(err)
	}
	w.start()
	_, err = w.set.Get("t", 0)
	if offline := wantErr[*partition.StorageOffline](t, err); offline.Dir != "/d1/t-0" {
		t.Errorf("%v", offline)
	}
	w.append(w.get("other", 0), "b")
	if w.failed != nil {
		t.Errorf("a directory went offline: %v", w.failed)
	}
}
