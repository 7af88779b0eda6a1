package durability

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

// tryProduce sends one record once.
func tryProduce(ctx context.Context, cl *kgo.Client, topic string, partition int32, value []byte) (int64, error) {
	r := cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: value})[0]
	return r.Record.Offset, r.Err
}

// once is a client that does not try again: what the broker answers is what the test sees.
func once(t *testing.T, address string) *kgo.Client {
	return open(t, address, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
		kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.RequestRetries(0))
}

// TestV30_FullDisk writes to a volume of 64 MB until it is full: producers get an error that clients retry, reading goes on, nothing that was
// acknowledged is lost, and once there is space again the broker goes on by itself.
func TestV30_FullDisk(t *testing.T) {
	volume := mountSmall(t, "64m")
	filler := filepath.Join(volume, "filler")
	writeFile(t, filler, make([]byte, 16<<20))
	p := sluicetest.New(t)
	p.DataDir = filepath.Join(volume, "data")
	p.Args = []string{"--listen", p.Address, "--admin", p.Admin, "--data", p.DataDir}
	p.Launch()
	p.WaitReady()
	createTopic(t, p.Address, "full", 1, "segment.bytes", "4194304")
	createTopic(t, p.Address, "other", 1)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	const valueBytes = 100_000
	cl := once(t, p.Address)
	end := int64(0)
	var failed error
	for failed == nil && end < 1000 {
		var offset int64
		if offset, failed = tryProduce(ctx, cl, "full", 0, valueOf(end, valueBytes)); failed == nil {
			if offset != end {
				t.Fatalf("offset %d was acknowledged as %d", end, offset)
			}
			end++
		}
	}
	var code *kerr.Error
	if !errors.As(failed, &code) || !code.Retriable {
		t.Fatalf("after %d records: %v, want an error of Kafka's that clients retry", end, failed)
	}
	t.Logf("full after %d records: %v", end, failed)
	// There may be room for less than a record that failed, and then the disk does not count as full.
	rest := filepath.Join(volume, "rest")
	if err := fill(rest); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	if status, reason := p.Ready(); status || !strings.Contains(reason, "log directory "+p.DataDir+" is full") {
		t.Errorf("ready on a full disk: %v, %s", status, reason)
	}

	// While it is full: each attempt fails, reading goes on, the broker lives.
	for range 20 {
		if _, err := tryProduce(ctx, cl, "full", 0, valueOf(end, valueBytes)); err == nil {
			end++ // a hole was found; all the better
		} else if !errors.As(err, &code) || !code.Retriable {
			t.Fatalf("%v, want an error of Kafka's that clients retry", err)
		}
	}
	checkLog(t, p.Address, "full", 0, end, valueBytes)
	if got := endOf(t, p.Address, "full"); got != end {
		t.Fatalf("the log ends at %d, %d records were acknowledged", got, end)
	}
	// The metadata log has room of its own: topics are made, although their partitions have to wait for space.
	for i := range 100 {
		createTopic(t, p.Address, fmt.Sprintf("later-%d", i), 1)
	}
	// The coordinators use the reserve, so that consumers can drain the disk.
	sluicetest.Eventually(t, 30*time.Second, func(ctx context.Context) error {
		var offsets kadm.Offsets
		offsets.AddOffset("full", 0, 1, -1)
		return kadm.NewClient(cl).CommitAllOffsets(ctx, "readers", offsets)
	})
	if err := errors.Join(os.Remove(filler), os.Remove(rest)); err != nil {
		t.Fatal(err)
	}
	if status, reason := p.Ready(); !status {
		t.Errorf("not ready with space on the disk: %s", reason)
	}
	cl = once(t, p.Address)
	sluicetest.Eventually(t, 30*time.Second, func(ctx context.Context) error {
		offset, err := tryProduce(ctx, cl, "full", 0, valueOf(end, valueBytes))
		if err != nil {
			return err
		}
		if offset != end {
			t.Fatalf("the first record after the disk was full is at %d, want %d", offset, end)
		}
		return nil
	})
	end++
	if _, err := tryProduce(ctx, cl, "other", 0, []byte("v")); err != nil {
		t.Errorf("the other topic: %v", err)
	}
	sluicetest.Eventually(t, time.Minute, func(ctx context.Context) error {
		_, err := tryProduce(ctx, cl, "later-99", 0, []byte("v"))
		if err == nil {
			_, err = kadm.NewClient(cl).FetchOffsets(ctx, "readers")
		}
		return err
	})
	end = writeBatches(t, p.Address, "full", 10, 1, valueBytes)
	checkLog(t, p.Address, "full", 0, end, valueBytes)

	// The broker starts without a free byte, and retention then frees the disk.
	p.Kill()
	if err := fill(filler); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	p.Launch()
	sluicetest.Eventually(t, 30*time.Second, func(context.Context) error {
		// The start frees the journal's files, which can be more than a directory needs to take writes.
		if ready, _ := p.Ready(); ready {
			if err := fill(rest); !errors.Is(err, syscall.ENOSPC) {
				t.Fatal(err)
			}
		}
		if _, reason := p.Ready(); !strings.Contains(reason, "is full") {
			return fmt.Errorf("not ready because: %s", reason)
		}
		return nil
	})
	checkLog(t, p.Address, "full", 0, end, valueBytes)
	cl = once(t, p.Address)
	altered, err := kadm.NewClient(cl).AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.bytes", Value: kadm.StringPtr("0")}}, "full")
	if err != nil || altered[0].Err != nil {
		t.Fatal(altered, err)
	}
	sluicetest.Eventually(t, 30*time.Second, func(ctx context.Context) error {
		offset, err := tryProduce(ctx, cl, "full", 0, valueOf(end, valueBytes))
		if err == nil && offset != end {
			t.Fatalf("the first record after retention is at %d, want %d", offset, end)
		}
		return err
	})
	verifyDirectory(t, p, p.DataDir)
}

// fill writes a file until there is no space left.
func fill(name string) error {
	f, err := os.Create(name)
	for chunk := make([]byte, 4096); err == nil; {
		_, err = f.Write(chunk)
	}
	return errors.Join(err, f.Close())
}

// TestLogDirs_OneFails runs a broker with three log directories and takes the volume of one away. Its partitions answer KAFKA_STORAGE_ERROR, the
// others serve and new partitions go there; when the volume is back, a restart has everything.
func TestLogDirs_OneFails(t *testing.T) {
	base := t.TempDir()
	dirs := []string{filepath.Join(base, "a"), mountSmall(t, "256m"), filepath.Join(base, "c")}
	p := sluicetest.New(t)
	p.Args = []string{"--listen", p.Address, "--admin", p.Admin, "--set", "log.dirs=" + strings.Join(dirs, ","),
		"--set", "log.flush.offset.checkpoint.interval.ms=500", "--set", "replica.high.watermark.checkpoint.interval.ms=500", "--set", "log.initial.task.delay.ms=100"}
	p.Launch()
	p.WaitReady()
	const partitions = 6
	createTopic(t, p.Address, "spread", partitions)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cl := once(t, p.Address)
	ends := [partitions]int64{}
	write := func(partition int32) error {
		offset, err := tryProduce(ctx, cl, "spread", partition, valueOf(ends[partition], 100))
		if err == nil {
			if offset != ends[partition] {
				t.Fatalf("partition %d: offset %d, want %d", partition, offset, ends[partition])
			}
			ends[partition]++
		}
		return err
	}
	for range 10 {
		for partition := range int32(partitions) {
			if err := write(partition); err != nil {
				t.Fatal(err)
			}
		}
	}
	var lost []int32
	for partition := range int32(partitions) {
		if _, err := os.Stat(filepath.Join(dirs[1], fmt.Sprintf("spread-%d", partition))); err == nil {
			lost = append(lost, partition)
		}
	}
	if len(lost) != partitions/3 {
		t.Fatalf("partitions %v are in the second of three directories", lost)
	}
	isLost := func(partition int32) bool {
		for _, l := range lost {
			if l == partition {
				return true
			}
		}
		return false
	}

	uncover := coverReadOnly(t, dirs[1])
	// It is found out by the next checkpoint that changes, at the latest.
	adm := kadm.NewClient(open(t, p.Address))
	sluicetest.Eventually(t, 20*time.Second, func(ctx context.Context) error {
		_ = write(lost[0])
		described, err := adm.DescribeAllLogDirs(ctx, nil)
		if err != nil {
			return err
		}
		for _, byBroker := range described {
			for _, dir := range byBroker {
				if dir.Dir == dirs[1] && errors.Is(dir.Err, kerr.KafkaStorageError) {
					return nil
				}
			}
		}
		return fmt.Errorf("%s is not told to be offline: %+v", dirs[1], described)
	})
	for partition := range int32(partitions) {
		// Straight to the broker, as a client that has not refreshed its metadata does.
		code := produceCode(t, p.Address, "spread", partition)
		if !isLost(partition) {
			ends[partition]++
		}
		if want := kerr.KafkaStorageError.Code; isLost(partition) && code != want || !isLost(partition) && code != 0 {
			t.Errorf("partition %d (lost: %v): error %d", partition, isLost(partition), code)
		}
	}
	if status, reason := p.Ready(); status || !strings.Contains(reason, "log directory "+dirs[1]+" is offline") {
		t.Errorf("ready without one of its directories: %v, %s", status, reason)
	}
	createTopic(t, p.Address, "later", 4)
	for partition := range int32(4) {
		if code := produceCode(t, p.Address, "later", partition); code != 0 {
			t.Errorf("a partition that was created later: error %d", code)
		}
	}
	uncover()
	p.Stop()
	p.Launch()
	p.WaitReady()
	cl = once(t, p.Address)
	for partition := range int32(partitions) {
		if err := write(partition); err != nil {
			t.Errorf("partition %d after the restart: %v", partition, err)
		}
	}
	verifyDirectory(t, p, dirs...)
}

// TestLogDirs_LastFails: a broker without any directory left ends, and says why.
func TestLogDirs_LastFails(t *testing.T) {
	volume := mountSmall(t, "256m")
	p := sluicetest.New(t)
	p.Args = []string{"--listen", p.Address, "--admin", p.Admin, "--data", volume, "--set", "replica.high.watermark.checkpoint.interval.ms=500"}
	p.Launch()
	p.WaitReady()
	createTopic(t, p.Address, "last", 1)
	writeBatches(t, p.Address, "last", 5, 1, 100)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	uncover := coverReadOnly(t, volume)
	// What the next checkpoint has to write. The one before it may have ended the broker already.
	_, _ = tryProduce(ctx, once(t, p.Address), "last", 0, []byte("v"))
	if code := p.WaitEnd(20 * time.Second); code == 0 || !strings.Contains(p.Output(), "no log directory is left") {
		t.Errorf("exit code %d: %s", code, p.Output())
	}
	uncover()
	p.Launch()
	p.WaitReady()
	checkLog(t, p.Address, "last", 0, 5, 100)
}
