package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const mixGroupMembers = 2

// mixGroup is a consumer group that reads all topics of the mix and commits automatically.
type mixGroup struct {
	*mix
	name           string
	latency        *Hist   // from when a record was due until it is consumed; nil for the backlog
	bytesPerSecond float64 // 0 for no limit

	records, bytes atomic.Int64 // consumed so far
}

// skipToEnd commits the end offsets. A member that looked them up itself would race with the producers.
func (g *mixGroup) skipToEnd(ctx context.Context) error {
	cl, err := g.client()
	if err != nil {
		return err
	}
	defer cl.Close()
	adm := kadm.NewClient(cl)
	ends, err := adm.ListEndOffsets(ctx, g.topics...)
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	return adm.CommitAllOffsets(ctx, g.name, ends.Offsets())
}

// consume runs the group's members until ctx ends or one fails. Without commits, they begin at the start.
func (g *mixGroup) consume(ctx context.Context) error {
	members, ctx := errgroup.WithContext(ctx)
	for range mixGroupMembers {
		members.Go(func() error {
			opts := []kgo.Opt{kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.topics...), kgo.FetchMaxWait(500 * time.Millisecond)}
			if g.bytesPerSecond > 0 { // or the first fetches would take the whole backlog
				opts = append(opts, kgo.FetchMaxBytes(1<<20))
			}
			cl, err := g.client(opts...)
			if err != nil {
				return err
			}
			defer cl.Close()
			return g.poll(ctx, cl)
		})
	}
	return members.Wait()
}

func (g *mixGroup) poll(ctx context.Context, cl *kgo.Client) error {
	began := time.Now()
	for {
		fetches := cl.PollRecords(ctx, 500)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			g.bytes.Add(int64(len(r.Value)))
			if due := time.Duration(binary.BigEndian.Uint64(r.Value)); g.latency != nil && due > 0 {
				g.latency.Add(time.Since(g.began) - due)
			}
		}
		g.records.Add(int64(fetches.NumRecords()))
		if g.bytesPerSecond == 0 {
			continue
		}
		allowed := time.Duration(float64(g.bytes.Load()) / g.bytesPerSecond * float64(time.Second))
		if err := sleepFor(ctx, allowed-time.Since(began)); err != nil {
			return err
		}
	}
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
