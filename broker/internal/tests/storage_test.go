package tests

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// max.decompressed.message.bytes limits single records. A search by time must not mistake a batch
// that decompresses to more for a disk failure.
func TestListOffsets_ByTime_OfARecordLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, 1, broker.Config{})
		cl := b.Client(kgo.DefaultProduceTopic("limited"), kgo.ProducerBatchCompression(kgo.GzipCompression()), kgo.ProducerLinger(time.Second))
		adm := kadm.NewClient(cl)
		limit := "1000"
		if _, err := adm.CreateTopic(t.Context(), 1, 1, map[string]*string{"max.decompressed.message.bytes": &limit}, "limited"); err != nil {
			t.Fatal(err)
		}
		records := make([]*kgo.Record, 5)
		for i := range records {
			records[i] = &kgo.Record{Timestamp: time.UnixMilli(int64(100 + i)), Value: []byte(strings.Repeat("x", 900))}
		}
		if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		for name, search := range map[string]func() (kadm.ListedOffsets, error){
			"from a time on":    func() (kadm.ListedOffsets, error) { return adm.ListOffsetsAfterMilli(t.Context(), 103, "limited") },
			"largest timestamp": func() (kadm.ListedOffsets, error) { return adm.ListMaxTimestampOffsets(t.Context(), "limited") },
		} {
			found, err := search()
			if err != nil {
				t.Fatal(err)
			}
			if got, _ := found.Lookup("limited", 0); got.Err != nil || got.Offset != map[string]int64{"from a time on": 3, "largest timestamp": 4}[name] {
				t.Errorf("%s: offset %d, %v", name, got.Offset, got.Err)
			}
		}
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: []byte("more")}).FirstErr(); err != nil {
			t.Error(err)
		}
	})
}

// A missing or empty log directory may be an unmounted volume. Formatting it would leave its
// partitions leaderless, even after the volume returns.
func TestStart_RequiresFormattedLogDirectories(t *testing.T) {
	t.Parallel()
	a, b := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	c := broker.Config{Properties: map[string]string{
		"node.id": "1", "process.roles": "broker,controller", "controller.quorum.bootstrap.servers": "localhost:9093", "controller.listener.names": "CONTROLLER",
		"listeners": "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:9093", "log.dirs": a + "," + b,
	}}
	refused := func(dir, command string) {
		t.Helper()
		started, err := broker.Start(t.Context(), c)
		if err == nil {
			stop(t, started)
			t.Fatal("it started")
		}
		for _, want := range []string{dir, "no meta.properties", command} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%v; want %s", err, want)
			}
		}
	}
	const id = "MkU3OEVBNTcwNTJENDM2Qg"
	refused(a, "`sluice format --config FILE --cluster-id \"$(sluice random-uuid)\" --standalone`")
	if _, err := broker.Format(c, broker.Formatting{ClusterID: id}); err == nil || !strings.Contains(err.Error(), "add --standalone") {
		t.Errorf("formatted without a word about voters: %v", err)
	}
	if _, err := broker.Format(c, broker.Formatting{ClusterID: id, Standalone: true}); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(b, b+".away"); err != nil {
		t.Fatal(err)
	}
	refused(b, "`sluice format --config FILE --cluster-id "+id+" --standalone --ignore-formatted`")
	if _, err := os.Stat(b); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the missing directory was made: %v", err)
	}
	if added, err := broker.Format(c, broker.Formatting{ClusterID: id, Standalone: true, IgnoreFormatted: true}); err != nil || len(added) != 1 {
		t.Errorf("formatted %v, %v; want the new directory", added, err)
	}
}

// Unrelated directories whose names end in a number must not be renamed as stray partitions.
func TestStart_InADirectoryOfAnotherKind(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	report := filepath.Join(dir, "report-2026")
	if err := os.Mkdir(report, 0o700); err != nil {
		t.Fatal(err)
	}
	c := broker.Config{Dev: true, DataDir: dir, Listen: "127.0.0.1:0"}
	if b, err := broker.Start(t.Context(), c); err == nil {
		stop(t, b)
		t.Error("it started")
	} else if !strings.Contains(err.Error(), dir+" contains the directory report-2026") {
		t.Error(err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 || entries[0].Name() != "report-2026" {
		t.Errorf("the directory has %v, %v; want it as it was", entries, err)
	}
	if err := os.Rename(report, filepath.Join(dir, "report")); err != nil {
		t.Fatal(err)
	}
	b, err := broker.Start(t.Context(), c)
	if err != nil {
		t.Fatalf("beside a folder that cannot be taken for a partition: %v", err)
	}
	stop(t, b)
}

// The dev profile replaces a missing log directory with an empty one. Its partitions stay
// leaderless across restarts instead of getting empty logs.
func TestStart_WithMissingLogDirectory(t *testing.T) {
	t.Parallel()
	const partitions = 8
	rename := func(t *testing.T, from, to string) {
		t.Helper()
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	open := func(t *testing.T, dirs ...string) (*brokertest.Cluster, *kgo.Client, *kadm.Client) {
		t.Helper()
		started := brokertest.StartOnLoopback(t, 1, broker.Config{Overrides: map[string]string{"log.dirs": strings.Join(dirs, ",")}})
		cl := started.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("t"), kgo.RequestRetries(0), kgo.MetadataMinAge(10*time.Millisecond))
		return started, cl, kadm.NewClient(cl)
	}
	// wantEnds waits until the partitions with a leader have the expected end offsets.
	wantEnds := func(t *testing.T, adm *kadm.Client, want map[int32]int64) {
		t.Helper()
		found := map[int32]int64{}
		brokertest.Until(t, "end offsets", func(ctx context.Context) (bool, error) {
			listed, _ := adm.ListEndOffsets(ctx, "t") // the error is about those without a leader
			clear(found)
			for i, o := range listed["t"] {
				found[i] = o.Offset
			}
			if !maps.Equal(found, want) {
				return false, fmt.Errorf("got %v, want %v", found, want)
			}
			return true, nil
		})
	}
	for name, goOn := range map[string]func(t *testing.T, a, b string, missing []int32, all map[int32]int64){
		"it is back": func(t *testing.T, a, b string, _ []int32, all map[int32]int64) {
			rename(t, b, b+".empty")
			rename(t, b+".away", b)
			_, _, adm := open(t, a, b)
			wantEnds(t, adm, all)
		},
		"its partitions are elsewhere": func(t *testing.T, a, b string, missing []int32, all map[int32]int64) {
			for _, i := range missing {
				rename(t, filepath.Join(b+".away", fmt.Sprint("t-", i)), filepath.Join(a, fmt.Sprint("t-", i)))
			}
			_, _, adm := open(t, a)
			wantEnds(t, adm, all)
		},
		"its records are given up": func(t *testing.T, a, b string, missing []int32, all map[int32]int64) {
			_, _, adm := open(t, a, b)
			for _, i := range missing {
				var lost kadm.TopicsSet
				lost.Add("t", i)
				if r, err := adm.ElectLeaders(t.Context(), kadm.ElectLiveReplica, lost); err != nil || r["t"][i].Err != nil {
					t.Fatal(err, r)
				}
				all[i] = 0
			}
			wantEnds(t, adm, all)
		},
	} {
		t.Run(name, func(t *testing.T) {
			a, b := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
			started, cl, adm := open(t, a, b)
			if _, err := adm.CreateTopic(t.Context(), partitions, 1, nil, "t"); err != nil {
				t.Fatal(err)
			}
			all := map[int32]int64{}
			for i := range int32(partitions) {
				if err := cl.ProduceSync(t.Context(), &kgo.Record{Partition: i, Value: []byte("acknowledged")}).FirstErr(); err != nil {
					t.Fatal(err)
				}
				all[i] = 1
			}
			described, err := adm.DescribeBrokerLogDirs(t.Context(), started.Nodes[0].NodeID(), nil)
			if err != nil {
				t.Fatal(err)
			}
			missing, rest := slices.Collect(maps.Keys(described[b].Topics["t"])), maps.Clone(all)
			if len(missing) == 0 || len(missing) == partitions {
				t.Fatalf("in one directory of two: %v", missing)
			}
			for _, i := range missing {
				delete(rest, i)
			}
			started.Stop()
			rename(t, b, b+".away")
			for range 2 {
				started, _, adm := open(t, a, b)
				wantEnds(t, adm, rest)
				started.Stop()
			}
			goOn(t, a, b, missing, all)
		})
	}
}

// The active segment is never compacted, so it must roll within max.compaction.lag.ms.
func TestCompactedTopic_RollsByMaxCompactionLag(t *testing.T) {
	t.Parallel()
	for policy, want := range map[string]int{"compact": 2, "compact,delete": 2, "delete": 1} {
		dir := t.TempDir()
		cl := brokertest.StartOnLoopback(t, 1, broker.Config{DataDir: dir}).Client(kgo.DefaultProduceTopic("t"))
		lag := "60000"
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": &policy, "max.compaction.lag.ms": &lag}, "t"); err != nil {
			t.Fatal(err)
		}
		now := time.Now()
		for _, at := range []time.Time{now.Add(-61 * time.Second), now} {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Key: []byte("k"), Value: []byte("v"), Timestamp: at}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
		segments, err := filepath.Glob(filepath.Join(dir, "t-0", "*.log"))
		if err != nil || len(segments) != want {
			t.Errorf("cleanup.policy=%s: segments %v, %v; want %d", policy, segments, err, want)
		}
	}
}
