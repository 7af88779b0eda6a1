package brokertest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
)

// A Lab is a Cluster with admin ports, for tests that follow the topic "t" through injected faults.
type Lab struct {
	*Cluster
	// Ctx bounds the Lab's requests, which clients would retry for ever. StartLab ends it after three minutes.
	Ctx context.Context
}

// StartLab is Start for a Lab. It creates no topic.
func StartLab(t *testing.T, nodes int, c broker.Config) Lab {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	c.Listen, c.Admin = "localhost:0", "localhost:0"
	if c.Overrides == nil {
		c.Overrides = map[string]string{"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2"}
	}
	return Lab{Start(t, nodes, c), ctx}
}

// Want is Equal with a name for the value.
func (l Lab) Want(what string, got any, want string) {
	l.Helper()
	if fmt.Sprint(got) != want {
		l.Fatalf("%s: got %v, want %s", what, got, want)
	}
}

// Connect returns a Client of the nodes that run and are not isolated. It produces to "t" by default, and
// takes each record's partition as given.
func (l Lab) Connect(options ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, n := range l.Controls.Nodes() {
		if n.Running && !n.Isolated {
			seeds = append(seeds, n.Address)
		}
	}
	return l.Client(append(options, kgo.SeedBrokers(seeds...), kgo.DefaultProduceTopic("t"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(10*time.Millisecond))...)
}

// Produce waits until records are acknowledged.
func (l Lab) Produce(cl *kgo.Client, records ...*kgo.Record) {
	l.Helper()
	l.Must(cl.ProduceSync(l.Ctx, records...).FirstErr())
}

// Values reads partition 0 of a topic.
func (l Lab) Values(topic string) (values []string) {
	l.Helper()
	starts, err1 := kadm.NewClient(l.Connect()).ListStartOffsets(l.Ctx, topic)
	ends, err2 := kadm.NewClient(l.Connect()).ListEndOffsets(l.Ctx, topic)
	l.Must(errors.Join(err1, err2, ends.Error()))
	cl := l.Connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	defer cl.Close()
	for next := starts[topic][0].Offset; next < ends[topic][0].Offset; {
		fetches := cl.PollFetches(l.Ctx)
		l.Must(fetches.Err())
		for r := range fetches.RecordsAll() {
			values = append(values, string(r.Value))
			next = r.Offset + 1
		}
	}
	return values
}

// Partition returns t-0 as the first reachable node sees it.
func (l Lab) Partition() kmsg.MetadataResponseTopicPartition {
	cl := l.Connect()
	defer cl.Close()
	r, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}).RequestWith(l.Ctx, cl.SeedBrokers()[0])
	l.Must(err)
	return r.Topics[0].Partitions[0]
}

// Request sends "METHOD PATH" to the first node's admin port, and returns the status and the body.
func (l Lab) Request(request, body string) string {
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequest(method, "http://"+l.Nodes[0].AdminAddress()+path, strings.NewReader(body))
	l.Must(err)
	response, err := l.HTTP().Transport.RoundTrip(r)
	l.Must(err)
	defer func() { _ = response.Body.Close() }()
	text, _ := io.ReadAll(response.Body)
	return fmt.Sprintf("%d %s", response.StatusCode, text)
}
