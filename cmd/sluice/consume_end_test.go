package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/cmd/sluice/internal/cli/exit"
)

type writeFunc func([]byte) (int, error)

func (f writeFunc) Write(b []byte) (int, error) { return f(b) }

// stallingBroker is a broker behind a proxy that can swallow its responses.
type stallingBroker struct {
	*broker.Broker
	t       *testing.T
	address string
	stalled atomic.Bool
	corrupt atomic.Bool // alters the value "flipped" in responses
}

func startStallingBroker(t *testing.T) *stallingBroker {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := &stallingBroker{t: t, address: l.Addr().String()}
	b.Broker = brokertest.StartOnLoopback(t, 1, broker.Config{Overrides: map[string]string{
		"advertised.listeners": "PLAINTEXT://" + b.address, "fetch.max.bytes": "1024",
	}}).Nodes[0]
	t.Cleanup(func() { _ = l.Close() })
	target := b.Address()
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go b.proxy(client, target)
		}
	}()
	return b
}

func (b *stallingBroker) proxy(client net.Conn, target string) {
	defer client.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(writeFunc(func(p []byte) (int, error) {
		if b.stalled.Load() {
			return len(p), nil
		}
		if b.corrupt.Load() {
			p = bytes.ReplaceAll(p, []byte("flipped"), []byte("flopped"))
		}
		return client.Write(p)
	}), server)
}

// produce writes one batch for each value to topic t, in an open transaction if id is not empty.
func (b *stallingBroker) produce(id string, values ...string) *kgo.Client {
	options := []kgo.Opt{kgo.SeedBrokers(b.address), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression())}
	if id != "" {
		options = append(options, kgo.TransactionalID(id))
	}
	c, err := kgo.NewClient(append(options, kgo.DisableClientMetrics())...)
	b.check(err)
	b.t.Cleanup(c.Close)
	if id != "" {
		b.check(c.BeginTransaction())
	}
	for _, v := range values {
		b.check(c.ProduceSync(b.t.Context(), kgo.StringRecord(v)).FirstErr())
	}
	return c
}

func (b *stallingBroker) check(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *stallingBroker) consume(ctx context.Context, out io.Writer, args ...string) error {
	cmd := newRootCommand()
	cmd.SetArgs(append([]string{"consume", "t", "--until-end", "-b", b.address}, args...))
	cmd.SetOut(out)
	cmd.SetErr(io.Discard)
	return cmd.ExecuteContext(ctx)
}

func TestConsume_PrintsTheRecordsBeforeACorruptBatch(t *testing.T) {
	b := startStallingBroker(t)
	b.produce("", "intact", "flipped")
	b.corrupt.Store(true)
	var out bytes.Buffer
	err := b.consume(t.Context(), &out)
	if out.String() != "intact\n" || err == nil || !strings.Contains(err.Error(), "sluice repair") {
		t.Fatalf("printed %q: %v", out.String(), err)
	}
}

func TestConsumeUntilEnd_FailsBeforeTheEnd(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		fault func(b *stallingBroker, interrupt func())
		code  int
	}{
		"the broker stalls": {func(b *stallingBroker, _ func()) { b.stalled.Store(true) }, exit.Unreachable},
		"the broker stops":  {func(b *stallingBroker, _ func()) { _ = b.Stop(context.Background()) }, exit.Unreachable},
		"a signal arrives":  {func(_ *stallingBroker, interrupt func()) { interrupt() }, exit.Failed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startStallingBroker(t)
			for i := range 10 { // one fetch each
				b.produce("", fmt.Sprintf("%1024d", i))
			}
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			err := b.consume(ctx, writeFunc(func(p []byte) (int, error) {
				if len(p) > 0 {
					test.fault(b, interrupt)
				}
				return len(p), nil
			}), "--timeout", "3s")
			if exit.Code(err) != test.code || !strings.Contains(err.Error(), "t-0 stopped at offset") {
				t.Fatalf("exit code %d: %v", exit.Code(err), err)
			}
		})
	}
}

func TestConsumeUntilEnd_LastOffsetsHoldNoRecords(t *testing.T) {
	t.Parallel()
	b := startStallingBroker(t)
	b.produce("", "visible")
	aborted := b.produce("a", "aborted")
	b.produce("b", "open") // the last stable offset stays before the abort marker
	b.check(aborted.EndTransaction(t.Context(), kgo.TryAbort))
	var out bytes.Buffer
	if err := b.consume(t.Context(), &out, "--read-committed"); err != nil || out.String() != "visible\n" {
		t.Fatalf("printed %q: %v", &out, err)
	}
}

func TestConsumeLatest_PrintsNoStaleValueBehindAnOpenTransaction(t *testing.T) {
	t.Parallel()
	b := startStallingBroker(t)
	b.produce("", "before")
	open := b.produce("slow", "open")
	b.produce("", "after")
	var out bytes.Buffer
	err := b.consume(t.Context(), &out, "--latest", "--timeout", "3s")
	if out.Len() > 0 || err == nil || !strings.Contains(err.Error(), "the output is incomplete") {
		t.Fatalf("printed %q: %v", &out, err)
	}
	b.check(b.consume(t.Context(), &out, "--latest", "--read-committed"))
	b.check(open.EndTransaction(t.Context(), kgo.TryAbort))
	b.check(b.consume(t.Context(), &out, "--latest"))
	if out.String() != "before\nbefore\nafter\n" {
		t.Fatalf("printed %q", &out)
	}
}

func TestConsume_PrintsAbortedRecordsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	b := startStallingBroker(t)
	b.produce("", "before")
	b.check(b.produce("a", "aborted").EndTransaction(t.Context(), kgo.TryAbort))
	b.produce("", "after")
	for flags, want := range map[string]string{
		"": "before after", "--tail 2": "before after", "--group g": "before after", "--read-uncommitted": "before aborted after",
	} {
		var out bytes.Buffer
		b.check(b.consume(t.Context(), &out, strings.Fields(flags)...))
		if got := strings.Join(strings.Fields(out.String()), " "); got != want {
			t.Errorf("%q printed %q, want %q", flags, got, want)
		}
	}
}

func TestConsume_SaysThatItWaitsForAnOpenTransaction(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"--until-end", "--from beginning --max 2"} {
		b := startStallingBroker(t)
		open := b.produce("slow", "open")
		b.produce("", "after")
		var out bytes.Buffer
		cmd := newRootCommand()
		cmd.SetArgs(strings.Fields("consume t --timeout 1m --max-wait 1m -b " + b.address + " " + flags))
		cmd.SetOut(&out)
		cmd.SetErr(writeFunc(func(p []byte) (int, error) {
			if !strings.Contains(string(p), "waiting for the open transaction at offset 0 of t-0") {
				return len(p), nil
			}
			return len(p), open.EndTransaction(t.Context(), kgo.TryCommit)
		}))
		if err := cmd.ExecuteContext(t.Context()); err != nil || out.String() != "open\nafter\n" {
			t.Errorf("%s printed %q: %v", flags, &out, err)
		}
	}
}

func TestConsume_CommitsPastTransactionMarkers(t *testing.T) {
	b := startStallingBroker(t)
	c := b.produce("till", "paid")
	b.check(c.EndTransaction(t.Context(), kgo.TryCommit))
	b.check(b.consume(t.Context(), io.Discard, "--group", "audit"))
	offsets, err := kadm.NewClient(c).FetchOffsets(t.Context(), "audit")
	if at := offsets["t"][0].At; err != nil || at != 2 {
		t.Fatalf("committed offset %d, want 2: %v", at, err)
	}
}

func TestConsumeUntilEnd_FailsWithoutACoordinator(t *testing.T) {
	t.Parallel()
	tooMany := map[string]string{"offsets.topic.replication.factor": "3"} // one node cannot create the offsets topic
	b := brokertest.StartOnLoopback(t, 1, broker.Config{AutoFormat: true, Properties: tooMany}).Nodes[0]
	direct := &stallingBroker{Broker: b, t: t, address: b.Address()}
	direct.produce("", "unread")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := direct.consume(ctx, io.Discard, "--group", "g", "--timeout", "3s")
	if exit.Code(err) != exit.Unreachable || !strings.Contains(err.Error(), "no coordinator") {
		t.Fatalf("exit code %d: %v", exit.Code(err), err)
	}
}

func TestConsumeUntilEnd_FailsIfAPurgeOvertakesIt(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]int64{"some records are left": 8, "none is left": 10} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := startStallingBroker(t)
			for i := range 10 { // one fetch each
				b.produce("", fmt.Sprintf("%1024d", i))
			}
			admin, printed := kadm.NewClient(b.produce("")), 0
			err := b.consume(t.Context(), writeFunc(func(p []byte) (int, error) {
				if printed == 0 && len(p) > 0 {
					deleted, err := admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "t", At: start}}.Offsets())
					b.check(errors.Join(err, deleted.Error()))
				}
				printed += bytes.Count(p, []byte("\n"))
				return len(p), nil
			}))
			if exit.Code(err) != exit.Failed || !strings.Contains(err.Error(), fmt.Sprintf("deleted %d offsets", 10-printed)) {
				t.Fatalf("printed %d records: %v", printed, err)
			}
			b.check(b.consume(t.Context(), io.Discard))
		})
	}
}

// The markers have the time of their commits, which is later than that of every record.
func TestConsume_FindsATimeInRecordsOnly(t *testing.T) {
	t.Parallel()
	b := startStallingBroker(t)
	c := b.produce("events")
	begin := time.Now().Add(-time.Hour)
	at := func(second int) time.Time { return begin.Add(time.Duration(second) * time.Second) }
	send := func(second int) {
		b.check(c.ProduceSync(t.Context(), &kgo.Record{Value: fmt.Append(nil, second), Timestamp: at(second)}).FirstErr())
	}
	for _, second := range []int{1, 9, 2, 3, 4} {
		send(second)
		b.check(c.EndTransaction(t.Context(), second != 9))
		b.check(c.BeginTransaction())
	}
	send(5) // stays open
	position := func(second int) string { return fmt.Sprint("@", at(second).UnixMilli()) }
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"--from", position(2), "--to", position(4), "--read-committed"}, "2 3"},
		{[]string{"--from", position(2), "--read-uncommitted"}, "9 2 3 4 5"},
		{[]string{"--to", position(5), "--latest"}, "1 2 3 4"},
	} {
		var out bytes.Buffer
		b.check(b.consume(t.Context(), &out, test.args...))
		if got := strings.Join(strings.Fields(out.String()), " "); got != test.want {
			t.Errorf("%v printed %q, want %q", test.args, got, test.want)
		}
	}
}

// If each join looked up the end again, a group would skip what is written while it has no member.
func TestConsume_AGroupFindsTheEndOnlyOnce(t *testing.T) {
	t.Parallel()
	b := startStallingBroker(t)
	b.produce("", "old")
	var out bytes.Buffer
	b.check(b.consume(t.Context(), &out, "--group", "g", "--from", "end"))
	admin := kadm.NewClient(b.produce("", "purged", "new"))
	deleted, err := admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "t", At: 2}}.Offsets())
	b.check(errors.Join(err, deleted.Error()))
	b.check(b.consume(t.Context(), &out, "--group", "g", "--from", "end"))
	if out.String() != "new\n" {
		t.Fatalf("printed %q", &out)
	}
}

// Half of a measurement is none.
func TestMeasureConsume_BrokerGone(t *testing.T) {
	t.Parallel()
	b := startBrokerWithFaults(t, broker.Fault{API: "Fetch", Error: "NOT_LEADER_OR_FOLLOWER"})
	cmd := newRootCommand()
	cmd.SetArgs([]string{"perf", "consume", "t", "-b", b.Address()})
	cmd.SetErr(io.Discard)
	done := make(chan error, 1)
	go func() { done <- cmd.ExecuteContext(t.Context()) }()
	brokertest.Until(t, "a fetch", func(context.Context) (bool, error) { return b.Controls().Faults()[0].Hits > 0, nil })
	if err := b.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := <-done; exit.Code(err) != exit.Unreachable {
		t.Errorf("got %v, want exit code %d", err, exit.Unreachable)
	}
}
