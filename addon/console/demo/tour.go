package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/web"
	"sluice/broker/web/guard"
	"sluice/broker/web/route"
)

// A step's topic is tourPrefix and the step's ID.
const tourPrefix = "tour."

// tourSteps holds the topic of each step. The texts are in the console's live/lessons.js.
var tourSteps = map[string]topic{
	"basics":   {partitions: 1, groups: []group{{name: "reader", members: 1, work: 400 * time.Millisecond}}},
	"keys":     {partitions: 3, groups: []group{{name: "key-reader", members: 3}}},
	"isr":      {partitions: 1, groups: []group{{name: "commit-reader", members: 1}}},
	"failover": {partitions: 1, groups: []group{{name: "failover-reader", members: 1}}},
	"retries":  {partitions: 1, groups: []group{{name: "retry-reader", members: 1}}},
	"queue": {partitions: 1, groups: []group{
		{name: "log-reader", members: 3, work: 500 * time.Millisecond},
		{name: "queue-worker", members: 3, work: 500 * time.Millisecond, share: true},
	}},
	"pressure": {partitions: 1, groups: []group{{name: "slow-reader", members: 1, work: 120 * time.Millisecond}}},
}

var tourProducers = map[string][]kgo.Opt{
	"idempotent": nil,
	"plain":      {kgo.DisableIdempotentWrite()},
	"acks-1":     {kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck())},
}

const (
	maxDeliveries   = 36 // kept per step
	maxSendRecords  = 100
	maxPaddingBytes = 4096
)

// Routes returns the tour's part of /api/v1.
func (d *Demo) Routes() []route.Route {
	return []route.Route{
		route.JSON("PUT /demo/steps/{step}", guard.Write, "Start a tour step's topic and consumers", d.begin),
		route.JSON("GET /demo/steps/{step}", guard.Read, "List what a step's consumers received", d.received),
		route.JSON("POST /demo/send", guard.Write, "Produce records to a step's topic", d.send),
	}
}

type stepID struct {
	Step string `path:"step" json:"-"`
}

type step struct {
	Topic  string   `json:"topic"`
	Groups []string `json:"groups"`
}

type delivery struct {
	Consumer string `json:"consumer"`
	Value    string `json:"value"`
}

type stepState struct {
	sent      atomic.Int64
	consumers []*kgo.Client // guarded by Demo.mu

	mu         sync.Mutex
	deliveries []delivery
}

func (s *stepState) receive(consumer string, r *kgo.Record) kgo.AckStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := s.deliveries[max(0, len(s.deliveries)+1-maxDeliveries):]
	s.deliveries = append(kept, delivery{consumer, fmt.Sprintf("%.40s", r.Value)})
	return kgo.AckAccept
}

func (d *Demo) begin(ctx context.Context, q stepID) (step, error) {
	t, known := tourSteps[q.Step]
	if !known {
		return step{}, web.Errorf(http.StatusNotFound, "the tour has no step %q", q.Step)
	}
	t.name = tourPrefix + q.Step
	s := step{Topic: t.name}
	for _, g := range t.groups {
		s.Groups = append(s.Groups, g.name)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.admin == nil {
		return s, errors.New("the demo is not running")
	}
	created, err := d.createLocked(ctx, t)
	previous := d.steps[q.Step]
	if err != nil || previous != nil && !created {
		return s, err
	}
	if previous != nil { // the topic was deleted, and the clients still have its old ID
		d.closeLocked(previous.consumers)
		for _, producer := range d.producers {
			producer.PurgeTopicsFromClient(t.name)
		}
	}
	state := new(stepState)
	d.steps[q.Step] = state
	state.consumers, err = d.consumeLocked(d.ctx, t, state.receive)
	return s, err
}

func (d *Demo) state(id string) (*stepState, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s := d.steps[id]; s != nil {
		return s, nil
	}
	return nil, web.Errorf(http.StatusNotFound, "step %q has not been started", id)
}

type deliveryList struct {
	Deliveries []delivery `json:"deliveries"`
}

func (d *Demo) received(_ context.Context, q stepID) (deliveryList, error) {
	s, err := d.state(q.Step)
	if err != nil {
		return deliveryList{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return deliveryList{append([]delivery{}, s.deliveries...)}, nil
}

type sendRequest struct {
	Topic    string `json:"topic"`
	Producer string `json:"producer" doc:"idempotent, plain or acks-1."`
	Key      string `json:"key,omitempty"`
	Count    uint   `json:"count"`
	Padding  uint   `json:"padding,omitempty" doc:"Bytes to add to each record, in a header."`
}

// receipt describes the last record sent.
type receipt struct {
	Value     string `json:"value"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset,string"`
	Appended  int64  `json:"appended" doc:"The distance from the partition's earlier high watermark."`
	ElapsedMs int64  `json:"elapsed_ms" doc:"For all records."`
}

// send produces one record per request, so that the picture shows each of them.
func (d *Demo) send(ctx context.Context, q sendRequest) (sent receipt, err error) {
	id := strings.TrimPrefix(q.Topic, tourPrefix)
	s, err := d.state(id)
	if err != nil {
		return sent, err
	}
	producer, topic := d.producers[q.Producer], tourPrefix+id // fixed once a step has begun
	if producer == nil || q.Count > maxSendRecords || q.Padding > maxPaddingBytes {
		return sent, web.Errorf(http.StatusBadRequest,
			"want a known producer, at most %d records and at most %d bytes of padding", maxSendRecords, maxPaddingBytes)
	}
	before, err := kadm.NewClient(producer).ListEndOffsets(ctx, topic)
	if err != nil {
		return sent, err
	}
	start := time.Now()
	for range q.Count {
		r := &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "%s %d", cmp.Or(q.Key, "record"), s.sent.Add(1))}
		if q.Key != "" {
			r.Key = []byte(q.Key)
		}
		if q.Padding > 0 {
			r.Headers = []kgo.RecordHeader{{Key: "padding", Value: make([]byte, q.Padding)}}
		}
		if err := producer.ProduceSync(ctx, r).FirstErr(); err != nil {
			return sent, err
		}
		sent = receipt{string(r.Value), r.Partition, r.Offset, r.Offset + 1 - before[topic][r.Partition].Offset, time.Since(start).Milliseconds()}
	}
	return sent, nil
}
