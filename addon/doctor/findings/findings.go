// Package findings runs the checks of `sluice doctor` on one broker, and exports their result as
// metrics. It acts as a node, so it needs no user and sees every topic.
//
// Step and End run on the service's goroutine. Metrics may be called from any.
package findings

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/broker/backend"
	"sluice/broker/metrics"
	"sluice/broker/service"
	"sluice/client/quorum"
	"sluice/client/reassign"
	"sluice/internal/clock"
	"sluice/replication/metadata"
)

const (
	// delay lets the other nodes of a starting cluster join before the first evaluation.
	delay    = 5 * time.Second
	interval = time.Minute
	// readTimeout ends the wait for a node, whose facts are then missing.
	readTimeout = 10 * time.Second
)

// Evaluator is the service.
type Evaluator struct {
	Image      func() *metadata.Image
	Controller kmsg.Requestor // the active one
	Brokers    backend.Peers  // including this one
	Clock      clock.Clock    // the system's, which also decides whether a certificate is valid

	last atomic.Pointer[metrics.Findings] // nil outside a turn, and until its first step has ended
}

// Step evaluates the checks.
func (e *Evaluator) Step(ctx context.Context) (service.Due, error) {
	found := health.Check(e.read(ctx))
	if ctx.Err() == nil { // otherwise the facts are incomplete
		e.last.Store(count(found, e.Clock.NowMs()))
	}
	return service.After(interval), nil
}

// End withdraws the result, which another broker now exports.
func (e *Evaluator) End() { e.last.Store(nil) }

// Metrics returns the last result, or nil if this broker has none.
func (e *Evaluator) Metrics() *metrics.Findings { return e.last.Load() }

func count(found []health.Finding, nowMs int64) *metrics.Findings {
	result := &metrics.Findings{EvaluatedMs: nowMs, Counts: map[metrics.FindingKind]int{}}
	for _, f := range found {
		result.Counts[metrics.FindingKind{Code: f.Code, Severity: string(f.Severity)}]++
	}
	return result
}

func (e *Evaluator) read(ctx context.Context) health.Cluster {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	image := e.Image()
	c := health.Cluster{Topics: topics(image), Moves: moves(image), Now: time.UnixMilli(e.Clock.NowMs())}
	for b := range image.Brokers() {
		if b.Fenced {
			c.Fenced = append(c.Fenced, int32(b.ID))
		} else {
			c.Brokers = append(c.Brokers, health.Broker{ID: int32(b.ID), Rack: b.Rack})
		}
	}
	var reading sync.WaitGroup
	for i, known := range c.Brokers {
		reading.Go(func() {
			// A broker that fails here has probably just stopped, and is fenced soon.
			b, _ := health.ReadBroker(ctx, oneBroker{e.Brokers, metadata.BrokerID(known.ID)}, known.ID, health.Reading{Configs: true, Contacts: true, Directories: true})
			b.Rack = known.Rack
			c.Brokers[i] = b
		})
	}
	q, err := quorum.Describe(ctx, e.Controller)
	reading.Wait()
	// A refusal comes from a controller too: one of Apache Kafka wants a right that brokers need not have.
	c.HasController = err == nil || health.IsDenied(err)
	if err == nil {
		c.Quorum = &q
	}
	return c
}

// oneBroker is the kmsg.Requestor of a broker.
type oneBroker struct {
	brokers backend.Peers
	id      metadata.BrokerID
}

// Request implements kmsg.Requestor. Within the process no connection negotiates a version.
func (b oneBroker) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	request.SetVersion(versions[kmsg.Key(request.Key())])
	return b.brokers.Request(ctx, b.id, request)
}

var versions = map[kmsg.Key]int16{kmsg.DescribeConfigs: 4, kmsg.DescribeLogDirs: 5}

func ids(brokers []metadata.BrokerID) []int32 {
	plain := slices.Grow([]int32(nil), len(brokers))
	for _, id := range brokers {
		plain = append(plain, int32(id))
	}
	return plain
}

// moves returns the replicas that the reassignments add.
func moves(image *metadata.Image) reassign.Moves {
	all := reassign.Moves{}
	for t := range image.Topics() {
		for i, p := range t.Partitions {
			if len(p.Adding) == 0 {
				continue
			}
			if all[t.Name] == nil {
				all[t.Name] = map[int32]kadm.ListPartitionReassignmentsResponse{}
			}
			all[t.Name][int32(i)] = kadm.ListPartitionReassignmentsResponse{AddingReplicas: ids(p.Adding)}
		}
	}
	return all
}

// topics returns what a Metadata response would have.
func topics(image *metadata.Image) (all []kmsg.MetadataResponseTopic) {
	for t := range image.Topics() {
		topic := kmsg.MetadataResponseTopic{Topic: &t.Name, Partitions: make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))}
		for i := range t.Partitions {
			p := &t.Partitions[i]
			topic.Partitions[i] = kmsg.MetadataResponseTopicPartition{Partition: int32(i), Leader: int32(p.Leader), Replicas: ids(p.Replicas), ISR: ids(p.ISR)}
		}
		all = append(all, topic)
	}
	return all
}
