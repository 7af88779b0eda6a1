package tests

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func stop(t *testing.T, b *broker.Broker) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := b.Stop(ctx); err != nil {
		t.Errorf("stop: %v", err)
	}
}

// Records and group offsets survive a restart on the same directory.
func TestStart_ServesAndForgetsNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := brokertest.StartOnLoopback(t, 1, broker.Config{DataDir: dir})
	cl := first.Client(kgo.DefaultProduceTopic("kept"), kgo.AllowAutoTopicCreation())
	for i := range 10 {
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: fmt.Append(nil, i)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	readers := first.Client(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("kept"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())
	for seen := 0; seen < 10; {
		fetches := readers.PollFetches(t.Context())
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		seen += fetches.NumRecords()
	}
	if err := readers.CommitUncommittedOffsets(t.Context()); err != nil {
		t.Fatal(err)
	}
	cluster := first.Nodes[0].ClusterID()
	readers.Close()
	cl.Close()
	first.Stop()

	second := brokertest.StartOnLoopback(t, 1, broker.Config{DataDir: dir})
	if second.Nodes[0].ClusterID() != cluster {
		t.Errorf("cluster %s after the restart, %s before", second.Nodes[0].ClusterID(), cluster)
	}
	adm := kadm.NewClient(second.Client())
	offsets, err := adm.FetchOffsets(t.Context(), "readers")
	if err != nil {
		t.Fatal(err)
	}
	if got, ok := offsets.Lookup("kept", 0); !ok || got.At != 10 {
		t.Errorf("committed offset %d after the restart, want 10", got.At)
	}
	ends, err := adm.ListEndOffsets(t.Context(), "kept")
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := ends.Lookup("kept", 0); got.Offset != 10 {
		t.Errorf("end offset %d after the restart, want 10", got.Offset)
	}
}

// A start logs one line, with the address, the data directory and the durability.
func TestStart_LogsOneLine(t *testing.T) {
	t.Parallel()
	core, lines := observer.New(zap.InfoLevel)
	dir := t.TempDir()
	b := brokertest.StartOnLoopback(t, 1, broker.Config{DataDir: dir, Admin: "127.0.0.1:0", Log: zap.New(core)})
	if lines.Len() != 1 {
		t.Fatalf("%d lines: %v", lines.Len(), lines.All())
	}
	said := lines.All()[0].ContextMap()
	if said["address"] != b.Nodes[0].Address() || said["data"] != dir || said["durability"] == "" || said["admin"] == "" {
		t.Errorf("%v", said)
	}
}

// Each reason not to start has a clear error.
func TestStart_Refuses(t *testing.T) {
	t.Parallel()
	taken := brokertest.StartOnLoopback(t, 1, broker.Config{DataDir: t.TempDir()})
	dir := t.TempDir()
	brokertest.StartOnLoopback(t, 1, broker.Config{DataDir: dir}) // locks it
	for _, test := range []struct {
		name   string
		config broker.Config
		want   []string
	}{
		{"address in use", broker.Config{Dev: true, Ephemeral: true, Listen: taken.Nodes[0].Address()}, []string{"in use", taken.Nodes[0].Address()}},
		{"directory locked", broker.Config{Dev: true, DataDir: dir, Listen: "127.0.0.1:0"}, []string{"in use", dir}},
		{"unknown key", broker.Config{Dev: true, Ephemeral: true, Overrides: map[string]string{"num.partition": "3"}}, []string{"num.partition", "num.partitions"}},
		{"bad value", broker.Config{Dev: true, Ephemeral: true, Overrides: map[string]string{"num.partitions": "many"}}, []string{"num.partitions", "many"}},
		{"not formatted", broker.Config{Properties: map[string]string{
			"node.id": "1", "process.roles": "broker,controller", "controller.quorum.voters": "1@localhost:9093", "controller.listener.names": "CONTROLLER",
			"listeners": "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:9093", "log.dirs": t.TempDir(),
		}}, []string{"sluice format"}},
		{"a custom authorizer", broker.Config{Dev: true, Ephemeral: true, Properties: map[string]string{"authorizer.class.name": "com.example.Authorizer"}}, []string{"authorizer.class.name", "StandardAuthorizer"}},
		{"nowhere to put data", broker.Config{Dev: true, Listen: "127.0.0.1:0"}, []string{"no data directory"}},
		{"bad address", broker.Config{Dev: true, Ephemeral: true, Listen: "localhost:70000"}, []string{"listeners", "(from --listen)", "65535"}},
		{"admin address in use", broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0", Admin: taken.Nodes[0].Address()}, []string{"the admin address " + taken.Nodes[0].Address() + " is in use by another program", "--admin"}},
		{"two listen settings", broker.Config{Dev: true, Ephemeral: true, Listen: "127.0.0.1:0", Overrides: map[string]string{"listeners": "PLAINTEXT://:1"}}, []string{"listeners"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			b, err := broker.Start(t.Context(), test.config)
			if err == nil {
				stop(t, b)
				t.Fatal("it started")
			}
			for _, want := range test.want {
				if !strings.Contains(err.Error(), want) {
					t.Errorf("the error does not name %q: %v", want, err)
				}
			}
		})
	}
}

// TestAdmin_ReadyFollowsTheBroker asks the admin server before and after the broker stops.
func TestAdmin_ReadyFollowsTheBroker(t *testing.T) {
	t.Parallel()
	b := brokertest.StartOnLoopback(t, 1, broker.Config{Admin: "127.0.0.1:0"})
	if err := b.Nodes[0].Ready(); err != nil {
		t.Errorf("ready: %v", err)
	}
	cl := b.Client(kgo.DefaultProduceTopic("counted"), kgo.AllowAutoTopicCreation())
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: []byte("v")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"/ready": "", "/healthz": "", "/metrics": `topic="counted"`, "/version": `"kafka":"4.4"`} {
		resp, err := http.Get("http://" + b.Nodes[0].AdminAddress() + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != http.StatusOK || !strings.Contains(string(body), want) {
			t.Errorf("%s: %d, %v, without %q:\n%.500s", path, resp.StatusCode, err, want, body)
		}
	}
	b.Stop()
	if err := b.Nodes[0].Ready(); err == nil {
		t.Error("a stopped broker is ready")
	}
}

// A failed start keeps the clean shutdown marker, so the next one needs no recovery and reports no
// possible loss.
func TestStart_ThatFails_LeavesTheMarkOfACleanStop(t *testing.T) {
	t.Parallel()
	taken := brokertest.StartOnLoopback(t, 1, broker.Config{})
	dir := t.TempDir()
	brokertest.StartOnLoopback(t, 1, broker.Config{DataDir: dir}).Stop()
	if b, err := broker.Start(t.Context(), broker.Config{Dev: true, DataDir: dir, Listen: taken.Nodes[0].Address()}); err == nil {
		stop(t, b)
		t.Fatal("started on an address that is taken")
	}
	if _, err := os.Stat(filepath.Join(dir, ".kafka_cleanshutdown")); err != nil {
		t.Error(err)
	}
}

// An unregistered broker leads nothing and reports that it is not ready.
func TestReady_Unregistered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.Start(t, 1, broker.Config{})
		if err := b.Nodes[0].Ready(); err != nil {
			t.Fatal(err)
		}
		req := kmsg.NewPtrUnregisterBrokerRequest()
		req.BrokerID = b.Nodes[0].NodeID()
		resp, err := req.RequestWith(t.Context(), b.Client())
		if err != nil || resp.ErrorCode != 0 {
			t.Fatal(resp, err)
		}
		brokertest.Until(t, "be not ready", func(context.Context) (bool, error) { return b.Nodes[0].Ready() != nil, nil })
	})
}
