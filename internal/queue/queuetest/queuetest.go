// Package queuetest runs tests of queues against embedded brokers in a testing/synctest bubble, so
// that delays and timeouts take no real time.
package queuetest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker"
	"sluice/broker/memnet"
	"sluice/internal/client/queue"
	"sluice/internal/clock"
	"sluice/internal/queue/jobtext"
)

// World is a cluster with its clients. Its methods fail the test on an error.
type World struct {
	*testing.T
	Cluster *broker.Cluster
	Kafka   *kgo.Client
	Admin   *kadm.Client
	Queues  *queue.Client
	Network *memnet.Network
	Logs    *observer.ObservedLogs // the brokers' warnings and errors
}

// Run starts a cluster with broker configs of the form KEY=VALUE.
func Run(t *testing.T, nodes int, test func(*World), configs ...string) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		w := &World{T: t, Network: new(memnet.Network), Logs: logs}
		overrides := jobtext.Pairs(append(configs, "offsets.topic.num.partitions=3", "share.coordinator.state.topic.num.partitions=3", "transaction.state.log.num.partitions=1")...)
		var err error
		w.Cluster, err = broker.StartCluster(t.Context(), broker.Config{Dev: true, Ephemeral: true, Network: w.Network, Overrides: overrides, Log: zap.New(core)}, nodes)
		w.Must(err)
		t.Cleanup(func() { w.Must(w.Cluster.Stop(context.Background())) })
		w.Kafka = w.Client()
		w.Admin = kadm.NewClient(w.Kafka)
		w.Queues = queue.NewClient(w.Kafka)
		test(w)
	})
}

// Must fails the test if the last of a call's results is an error.
func (w *World) Must(results ...any) {
	w.Helper()
	if err := results[len(results)-1]; err != nil {
		w.Fatal(err)
	}
}

// Equal compares a value with its expected default format.
func (w *World) Equal(got any, want string) {
	w.Helper()
	if fmt.Sprint(got) != want {
		w.Fatalf("got %v, want %s", got, want)
	}
}

// Pass lets the bubble's time pass.
func (w *World) Pass(d time.Duration) { w.Must(clock.Sleep(w.Context(), clock.System(), d)) }

// Client returns a client that is closed with the test.
func (w *World) Client(options ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(w.Cluster.Addresses()...), kgo.Dialer(w.Network.DialContext), kgo.MetadataMinAge(100*time.Millisecond))...)
	w.Must(err)
	w.Cleanup(cl.Close)
	return cl
}

// Create creates a queue with additional group configs.
func (w *World) Create(spec queue.Spec, configs ...string) {
	w.Helper()
	spec.Configs = jobtext.Pairs(configs...)
	w.Must(w.Queues.Create(w.Context(), spec))
}

// Set sets a config of a group or a topic.
func (w *World) Set(kind kmsg.ConfigResourceType, name, key, value string) {
	w.Helper()
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	response, err := request.RequestWith(w.Context(), w.Kafka)
	w.Must(err)
	w.Must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
}

// Send produces jobtext.Records.
func (w *World) Send(topic string, jobs ...string) {
	w.Helper()
	w.Must(w.Kafka.ProduceSync(w.Context(), jobtext.Records(topic, jobs...)...).FirstErr())
}

// SendTo is Send to one partition.
func (w *World) SendTo(topic string, partition int32, jobs ...string) {
	w.Helper()
	records := jobtext.Records(topic, jobs...)
	for _, r := range records {
		r.Partition = partition
	}
	producer := w.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	w.Must(producer.ProduceSync(w.Context(), records...).FirstErr())
}

// AddPartitions raises a topic's number of partitions, and lets every broker learn of it.
func (w *World) AddPartitions(topic string, total int) {
	w.Helper()
	updated, err := w.Admin.UpdatePartitions(w.Context(), total, topic)
	w.Must(err)
	w.Must(updated.Error())
	w.Pass(100 * time.Millisecond)
}

// Counts checks a queue's counts that are not zero, such as "ready=1 dead=2".
func (w *World) Counts(name, want string) queue.Description {
	w.Helper()
	d, err := w.Queues.Describe(w.Context(), name)
	w.Must(err)
	got, names := d.Error, strings.Fields("ready in-flight delayed blocked dying unscanned uncommitted dead")
	for i, n := range []int64{d.Ready, d.InFlight, d.Delayed, d.Blocked, d.Dying, d.Unscanned, d.Uncommitted, d.Dead} {
		if n != 0 {
			got += fmt.Sprintf(" %s=%d", names[i], n)
		}
	}
	w.Equal(strings.TrimSpace(got), want)
	return d
}

// Problems checks the reasons of a queue's problems, over all partitions, and returns their details.
func (w *World) Problems(name, want string) (details string) {
	w.Helper()
	d, err := w.Queues.Describe(w.Context(), name)
	w.Must(err)
	var reasons []string
	for _, p := range d.Partitions {
		details += p.Problem
		for _, problem := range p.Problems {
			reasons = append(reasons, string(problem.Reason))
		}
	}
	w.Equal(strings.Join(reasons, " "), want)
	return details
}

// Logged checks a field of all warnings and errors whose message contains a text.
func (w *World) Logged(text, field, want string) {
	w.Helper()
	var values []string
	for _, entry := range w.Logs.FilterMessageSnippet(text).All() {
		values = append(values, fmt.Sprint(entry.ContextMap()[field]))
	}
	w.Equal(strings.Join(values, " "), want)
}

// Worker returns a share consumer.
func (w *World) Worker(group, topic string, options ...kgo.Opt) *kgo.Client {
	return w.Client(append(options, kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))...)
}

// Poll returns the records that one poll gets within two seconds.
func (w *World) Poll(worker *kgo.Client) []*kgo.Record {
	ctx, cancel := context.WithTimeout(w.Context(), 2*time.Second)
	defer cancel()
	return worker.PollFetches(ctx).Records()
}

// Take checks the values of one Poll and acknowledges the records, unless status is 0.
func (w *World) Take(worker *kgo.Client, want string, status kgo.AckStatus) []*kgo.Record {
	w.Helper()
	var values []string
	records := w.Poll(worker)
	for _, r := range records {
		values = append(values, string(r.Value))
		if status != 0 {
			r.Ack(status)
		}
	}
	w.Must(worker.FlushAcks(w.Context()))
	w.Equal(strings.Join(values, " "), want)
	synctest.Wait()
	return records
}

// Restart stops a node and starts it again with its data.
func (w *World) Restart(node int32) {
	w.Helper()
	w.Must(w.Cluster.Controls().StopNode(w.Context(), node))
	w.Must(w.Cluster.Controls().StartNode(w.Context(), node))
}
