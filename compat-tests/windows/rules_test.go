package windows

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// TestFileRules checks the real system's answers where the unit tests use a model of them.
func TestFileRules(t *testing.T) {
	wine := prepareWine(t)
	holder := filepath.Join(t.TempDir(), "hold.exe")
	run(t, []string{"x86_64-w64-mingw32-gcc", "-o", holder, "testdata/hold.c"})
	p := sluicetest.New(t, "--set", "log.retention.check.interval.ms=500", "--set", "log.initial.task.delay.ms=100",
		"--set", "replica.high.watermark.checkpoint.interval.ms=200")
	p.Under = wine
	t.Cleanup(p.Kill)
	p.Launch()
	p.WaitReady()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	client := open(t, p.Address)
	admin := kadm.NewClient(client)
	must := func(t *testing.T, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const records = 40
	fill := func(t *testing.T, topic string) {
		_, err := admin.CreateTopic(ctx, 1, 1, nil, topic)
		must(t, err)
		for range records {
			must(t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: make([]byte, 500_000)}).FirstErr())
		}
	}
	expire := func(t *testing.T, topic string) {
		_, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "retention.ms", Value: kadm.StringPtr("1")}}, topic)
		must(t, err)
	}
	awaitEmpty := func(t *testing.T, topic string) {
		sluicetest.Eventually(t, time.Minute, func(ctx context.Context) error {
			starts, err := admin.ListStartOffsets(ctx, topic)
			if start, _ := starts.Lookup(topic, 0); start.Offset < records {
				return errors.Join(err, fmt.Errorf("the log starts at %d", start.Offset))
			}
			return nil
		})
	}

	t.Run("names that differ in case", func(t *testing.T) {
		fill(t, "orders")
		if _, err := admin.CreateTopic(ctx, 1, 1, nil, "Orders"); !errors.Is(err, kerr.InvalidTopicException) {
			t.Errorf("create Orders beside orders: %v", err)
		}
	})

	t.Run("a consumer that does not read", func(t *testing.T) {
		fill(t, "unread")
		conn, err := net.Dial("tcp", p.Address)
		must(t, err)
		defer conn.Close()
		fetch, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		fetch.Version, partition.PartitionMaxBytes = 11, 50<<20
		fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "unread", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, fetch, 1))
		must(t, err)
		_, err = conn.Read(make([]byte, 1))
		must(t, err)
		expire(t, "unread")
		awaitEmpty(t, "unread")
	})

	t.Run("another program", func(t *testing.T) {
		fill(t, "scanned")
		var releases []func() error
		for _, name := range []string{"replication-offset-checkpoint", "scanned-0/00000000000000000000.log"} {
			cmd := exec.CommandContext(ctx, wine[0], holder, filepath.Join(p.DataDir, name))
			stdin, err := cmd.StdinPipe()
			must(t, err)
			stdout, err := cmd.StdoutPipe()
			must(t, errors.Join(err, cmd.Start()))
			_, err = bufio.NewReader(stdout).ReadString('\n')
			must(t, err)
			releases = append(releases, stdin.Close, cmd.Wait)
		}
		expire(t, "scanned")
		must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr())
		sluicetest.Eventually(t, time.Minute, func(context.Context) error {
			if !strings.Contains(p.Output(), "the file is in use") {
				return errors.New("no rename was refused")
			}
			return nil
		})
		must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "scanned"}).FirstErr())
		for _, release := range releases {
			must(t, release())
		}
		awaitEmpty(t, "scanned")
	})
}
