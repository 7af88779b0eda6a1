//go:build unix

package main

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/internal/retry"
)

// startWithStalledBucket returns a broker whose topic t has its first record only in tiered storage, in an
// object that is a named pipe without a writer.
func startWithStalledBucket(t *testing.T) *stallingBroker {
	bucket := t.TempDir()
	node := brokertest.StartOnLoopback(t, 1, broker.Config{Admin: "127.0.0.1:0", TieredStorage: "file://" + bucket, Overrides: map[string]string{
		"rlmm.config.remote.log.metadata.topic.num.partitions": "1", "remote.log.manager.task.interval.ms": "100",
		"log.retention.check.interval.ms": "100", "log.initial.task.delay.ms": "0", "remote.fetch.max.wait.ms": "200",
	}}).Nodes[0]
	b := &stallingBroker{Broker: node, t: t, address: node.Address()}
	admin := kadm.NewClient(b.produce(""))
	configs := map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1"), "internal.segment.bytes": new("1000")}
	_, err := admin.CreateTopic(t.Context(), 1, 1, configs, "t")
	b.check(err)
	b.produce("", strings.Repeat("a", 800), strings.Repeat("b", 800))
	for range retry.Every(50 * time.Millisecond).Loop(t.Context()) {
		starts, err := admin.ListLocalLogStartOffsets(t.Context(), "t")
		b.check(err)
		if starts["t"][0].Offset > 0 {
			break
		}
	}
	objects, err := filepath.Glob(filepath.Join(bucket, "t-*", "0", "00000000000000000000-*.log"))
	b.check(err)
	b.check(os.Remove(objects[0]))
	b.check(syscall.Mkfifo(objects[0], 0o600))
	t.Cleanup(func() { // ends the downloads, so that the broker can stop
		pipe, err := os.OpenFile(objects[0], os.O_RDWR, 0)
		b.check(err)
		b.check(os.Remove(objects[0]))
		b.check(pipe.Close())
	})
	return b
}

func TestConsumeUntilEnd_TakesSlowTieredStorageForNoGap(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	err := startWithStalledBucket(t).consume(t.Context(), &out, "--timeout", "3s")
	if err == nil || !strings.Contains(err.Error(), "t-0 stopped at offset 0 of 2") {
		t.Fatalf("printed %d bytes: %v", out.Len(), err)
	}
}

func TestConsoleSearch_TakesSlowTieredStorageForNoGap(t *testing.T) {
	t.Parallel()
	b := startWithStalledBucket(t)
	url := "http://" + b.AdminAddress() + "/api/v1/console/records/search?topic=t&from=oldest"
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader("{}"))
	b.check(err)
	response, err := http.DefaultClient.Do(request)
	b.check(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	b.check(err)
	if response.StatusCode < http.StatusInternalServerError {
		t.Fatalf("status %d: %s", response.StatusCode, body)
	}
}
