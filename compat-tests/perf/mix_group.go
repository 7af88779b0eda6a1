package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

const (
	mixGroupMembers   = 2
	mixCommitInterval = 5 * time.Second // the clients' default
)

// mixGroup is a consumer group that reads all topics of the mix. Its members join, send heartbeats
// and commit through franz-go, but fetch through a fetchSession: franz-go visits every assigned
// partition for each response, which takes more CPU than the brokers need, and delays them.
type mixGroup struct {
	*mix
	name           string
	positions      map[string][]*position // by topic and partition
	latency        *Hist                  // from when a record was due until it is consumed; nil for the backlog
	bytesPerSecond float64                // of record values; 0 for no limit
	joined         time.Time              // the limit counts from here

	records atomic.Int64 // consumed so far
	turn    sync.Mutex   // with a limit, held by the session that fetches next
}

// newGroup returns a group at the start of all partitions, or at their end. Every run uses the same
// names, or each would leave more groups for the scrapes of the next.
func (m *mix) newGroup(ctx context.Context, name string, atEnd bool) (*mixGroup, error) {
	cl, err := m.client()
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	topics, err := adm.ListTopics(ctx, m.topics...)
	if err := errors.Join(err, topics.Error()); err != nil {
		return nil, err
	}
	list := adm.ListStartOffsets
	if atEnd {
		list = adm.ListEndOffsets
	}
	offsets, err := list(ctx, m.topics...)
	if err := errors.Join(err, offsets.Error()); err != nil {
		return nil, err
	}
	g := &mixGroup{mix: m, name: name, positions: map[string][]*position{}}
	for name, topic := range topics {
		for _, detail := range topic.Partitions.Sorted() {
			p := &position{topicID: topic.ID, PartitionDetail: detail}
			p.offset.Store(offsets[name][detail.Partition].Offset)
			g.positions[name] = append(g.positions[name], p)
		}
	}
	return g, nil
}

// consume runs the group's members until ctx ends or one fails.
func (g *mixGroup) consume(ctx context.Context) error {
	g.joined = time.Now()
	members, ctx := errgroup.WithContext(ctx)
	for range mixGroupMembers {
		members.Go(func() error { return g.member(ctx) })
	}
	return members.Wait()
}

func (g *mixGroup) member(ctx context.Context) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// franz-go calls these one at a time, and the range balancer revokes everything before it assigns.
	var reading sync.WaitGroup
	stopReading := func() {}
	assigned := func(_ context.Context, cl *kgo.Client, partitions map[string][]int32) {
		cl.PauseFetchTopics(g.topics...)
		generation, stop := context.WithCancel(ctx)
		stopReading = stop
		reading.Go(func() {
			if err := g.read(generation, cl, partitions); generation.Err() == nil {
				fail(err)
			}
		})
	}
	revoked := func(context.Context, *kgo.Client, map[string][]int32) {
		stopReading()
		reading.Wait()
	}
	cl, err := g.client(kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.topics...), kgo.Balancers(kgo.RangeBalancer()),
		kgo.DisableAutoCommit(), kgo.OnPartitionsAssigned(assigned), kgo.OnPartitionsRevoked(revoked), kgo.OnPartitionsLost(revoked))
	if err != nil {
		return err
	}
	defer cl.Close()
	<-ctx.Done()
	return context.Cause(ctx)
}

// read fetches and commits a member's partitions until ctx ends or a request fails.
func (g *mixGroup) read(ctx context.Context, cl *kgo.Client, partitions map[string][]int32) error {
	var all []*position
	byLeader := map[int32][]*position{}
	for topic, indexes := range partitions {
		for _, index := range indexes {
			p := g.positions[topic][index]
			all = append(all, p)
			byLeader[p.Leader] = append(byLeader[p.Leader], p)
		}
	}
	loops, ctx := errgroup.WithContext(ctx)
	for leader, positions := range byLeader {
		loops.Go(func() error { return g.follow(ctx, newFetchSession(cl.Broker(int(leader)), positions)) })
	}
	loops.Go(func() error { return commitPeriodically(ctx, cl, all) })
	return loops.Wait()
}

func (g *mixGroup) follow(ctx context.Context, session *fetchSession) error {
	defer session.close()
	decompressor := kgo.DefaultDecompressor()
	consume := func(part *kmsg.FetchResponseTopicPartition, offset int64) int64 {
		if g.latency != nil {
			decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset}, part, decompressor, nil)
			g.noteLatency(decoded.Records)
		}
		records, next := walkBatches(part.RecordBatches, offset)
		g.records.Add(records)
		return next
	}
	for {
		if err := g.paced(ctx, func() error { return session.fetch(ctx, consume) }); err != nil {
			return err
		}
	}
}

// paced calls fetch once the group is within its limit.
func (g *mixGroup) paced(ctx context.Context, fetch func() error) error {
	if g.bytesPerSecond == 0 {
		return fetch()
	}
	g.turn.Lock() // or all sessions would wake together, and read several seconds' worth at once
	defer g.turn.Unlock()
	allowed := time.Duration(g.bytes() / g.bytesPerSecond * float64(time.Second))
	if err := sleepFor(ctx, allowed-time.Since(g.joined)); err != nil {
		return err
	}
	return fetch()
}

func (g *mixGroup) noteLatency(records []*kgo.Record) {
	now := time.Since(g.began)
	for _, r := range records {
		if due := time.Duration(binary.BigEndian.Uint64(r.Value)); due > 0 {
			g.latency.Add(now - due)
		}
	}
}

// bytes returns the size of the record values that the group has consumed.
func (g *mixGroup) bytes() float64 { return float64(g.records.Load()) * float64(len(g.values[0])) }

func commitPeriodically(ctx context.Context, cl *kgo.Client, positions []*position) error {
	for sleepFor(ctx, mixCommitInterval) == nil {
		last := make([]*kgo.Record, len(positions))
		for i, p := range positions {
			last[i] = &kgo.Record{Topic: p.Topic, Partition: p.Partition, LeaderEpoch: -1, Offset: p.offset.Load() - 1}
		}
		if err := cl.CommitRecords(ctx, last...); err != nil {
			return fmt.Errorf("commit: %w", err)
		}
	}
	return ctx.Err()
}

// await returns once the group has consumed exactly that many records.
func (g *mixGroup) await(ctx context.Context, records int64) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for g.records.Load() < records && sleepFor(ctx, 10*time.Millisecond) == nil {
	}
	if got := g.records.Load(); got != records {
		return fmt.Errorf("a group has consumed %d of %d records", got, records)
	}
	return nil
}
