package broker_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"

	"sluice/broker"
	"sluice/broker/memnet"
)

// startUseStop embeds a broker as a user's test would: it produces and consumes one record.
func startUseStop(ctx context.Context) (address string, err error) {
	b, err := broker.Start(ctx, broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0", Admin: "127.0.0.1:0"})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, b.Stop(ctx)) }()
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Address()), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("t"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		return "", err
	}
	defer cl.Close()
	if err := cl.ProduceSync(ctx, &kgo.Record{Value: []byte("v")}).FirstErr(); err != nil {
		return "", err
	}
	if fetches := cl.PollFetches(ctx); fetches.NumRecords() != 1 {
		return "", fmt.Errorf("consumed %d records: %w", fetches.NumRecords(), fetches.Err())
	}
	return b.Address(), nil
}

// TestStop_LeavesNothing runs in-memory brokers sequentially and concurrently, and looks for leaked
// goroutines, files and ports.
func TestStop_LeavesNothing(t *testing.T) {
	goroutines, files := goleak.IgnoreCurrent(), openFiles(t)
	var mu sync.Mutex
	var addresses []string
	run := func() {
		address, err := startUseStop(t.Context())
		if err != nil {
			t.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		addresses = append(addresses, address)
	}
	for range 100 {
		run()
	}
	var wait sync.WaitGroup
	for range 20 {
		wait.Go(run)
	}
	wait.Wait()
	goleak.VerifyNone(t, goroutines)
	if now := openFiles(t); now > files {
		t.Errorf("%d files and sockets are open, %d were before", now, files)
	}
	taken := 0
	for _, address := range addresses {
		l, err := net.Listen("tcp", address)
		if err != nil {
			taken++
			continue
		}
		l.Close()
	}
	if taken > len(addresses)/10 { // the system may have given some to other programs
		t.Errorf("%d of %d ports are not given back", taken, len(addresses))
	}
}

// openFiles counts the process's file descriptors, or returns 0 if the system does not list them.
func openFiles(t *testing.T) int {
	t.Helper()
	if runtime.GOOS != "linux" {
		return 0
	}
	fds, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	return len(fds)
}

// Two brokers and their clients run on an in-memory network under synctest, so a 45 s session
// timeout and ten minutes of retention take no real time.
func TestNetwork_FakeTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		for _, address := range []string{"one:9092", "two:9092"} {
			b, err := broker.Start(t.Context(), broker.Config{Dev: true, Ephemeral: true, Network: network, Listen: address, Admin: strings.Replace(address, "9092", "9644", 1),
				Overrides: map[string]string{"log.retention.minutes": "10"}})
			if err != nil {
				t.Fatal(err)
			}
			if b.Address() != address {
				t.Errorf("listens on %s, not %s", b.Address(), address)
			}
			client := func(opts ...kgo.Opt) *kgo.Client {
				cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(address), kgo.Dialer(network.DialContext))...)
				if err != nil {
					t.Fatal(err)
				}
				return cl
			}
			member := func(opts ...kgo.Opt) *kgo.Client {
				return client(append(opts, kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())...)
			}
			producer := client(kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation())
			if err := producer.ProduceSync(t.Context(), &kgo.Record{Value: []byte("v")}).FirstErr(); err != nil {
				t.Fatal(err)
			}

			static := member(kgo.InstanceID("static")) // it does not leave its group on close
			if fetches := static.PollFetches(t.Context()); fetches.NumRecords() != 1 {
				t.Fatal(fetches.Err())
			}
			static.Close()
			began := time.Now()
			heir := member()
			if fetches := heir.PollFetches(t.Context()); fetches.NumRecords() != 1 {
				t.Fatal(fetches.Err())
			}
			if took := time.Since(began); took < 40*time.Second || took > time.Minute {
				t.Errorf("the partition of a member that is gone was inherited after %v", took)
			}
			adm := kadm.NewClient(producer)
			time.Sleep(20 * time.Minute) // of fake time
			starts, err := adm.ListStartOffsets(t.Context(), "orders")
			if err != nil {
				t.Fatal(err)
			}
			if start, _ := starts.Lookup("orders", 0); start.Offset != 1 {
				t.Errorf("twice its retention later the log begins at %d", start.Offset)
			}
			heir.Close()
			producer.Close()
			if err := b.Stop(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
}

// BenchmarkStartStop starts and stops an in-memory broker. Below 5 ms, each test can afford its own.
func BenchmarkStartStop(b *testing.B) {
	for b.Loop() {
		one, err := broker.Start(b.Context(), broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0"})
		if err != nil {
			b.Fatal(err)
		}
		if err := one.Stop(b.Context()); err != nil {
			b.Fatal(err)
		}
	}
}
