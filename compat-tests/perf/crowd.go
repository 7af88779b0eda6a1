package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// runCrowd measures the memory and CPU of an idle broker with many written partitions, connections
// and consumer groups. Each group has one member, which sends heartbeats but does not fetch.
func runCrowd(ctx context.Context, args []string) error {
	var c common
	fs := newFlags("crowd", &c)
	partitions := fs.Int("partitions", 50_000, "partitions, each with one record")
	conns := fs.Int("conns", 10_000, "idle connections")
	groups := fs.Int("groups", 1000, "consumer groups")
	scrub := fs.Duration("scrub", time.Minute, "pause for Sluice's first scrubber pass, which recurs only every six hours")
	settle := fs.Duration("settle", 20*time.Second, "pause before each measurement")
	window := fs.Duration("window", 40*time.Second, "length of each measurement")
	if err := fs.Parse(args); err != nil {
		return err
	}
	broker, err := parsePids(c.pids)
	if err != nil || len(broker) != 1 || *partitions < 1 {
		return errors.Join(err, errors.New("give one broker's -pid and at least one partition"))
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	topics, err := writePartitions(ctx, &c, *partitions)
	if err != nil {
		return err
	}
	for i := range *conns {
		if err := holdConnection(ctx, c.seeds()[0]); err != nil {
			return fmt.Errorf("connection %d: %w", i, err)
		}
	}
	res := newResult("crowd", &c, map[string]any{"partitions": *partitions, "conns": *conns, "groups": *groups})
	measure := func(name string) error {
		if err := sleepFor(ctx, *settle); err != nil {
			return err
		}
		used, err := broker.cpuDuring(func() error { return sleepFor(ctx, *window) })
		res.lower(name, 100*used.Seconds()/window.Seconds(), "% of a core")
		return err
	}
	if err := sleepFor(ctx, *scrub); err != nil {
		return err
	}
	if err := measure("idle_cpu_without_groups"); err != nil {
		return err
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...))
	if err != nil {
		return err
	}
	defer cl.Close()
	for i := range *groups {
		const heartbeatInterval = 5 * time.Second // Kafka's default; the members spread over it
		time.AfterFunc(heartbeatInterval*time.Duration(i)/time.Duration(*groups), func() {
			cancel(holdMembership(ctx, cl, topics[i%len(topics)]))
		})
	}
	if err := measure("idle_cpu"); err != nil {
		return err
	}
	res.lower("rss_idle", broker.rssMiB(), "MiB")
	res.lower("rss_peak", broker.memory("VmHWM"), "MiB")
	return res.emit(c.json)
}

// holdConnection sends ApiVersions on a new connection, which stays open until ctx ends.
func holdConnection(ctx context.Context, address string) error {
	conn, err := (&net.Dialer{KeepAlive: -1}).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)); err != nil {
		return err
	}
	_, err = (&rawConn{Conn: conn, r: bufio.NewReader(conn)}).response(false)
	return err
}

// holdMembership joins a new consumer group and sends heartbeats until ctx ends or one fails.
func holdMembership(ctx context.Context, cl *kgo.Client, topic string) error {
	q := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	q.Group, q.MemberID, q.RebalanceTimeoutMillis = randomName("crowd"), randomName("member"), 60_000
	q.SubscribedTopicNames, q.Topics = []string{topic}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for {
		r, err := q.RequestWith(ctx, cl)
		if err == nil {
			err = kerr.ErrorForCode(r.ErrorCode)
		}
		if err != nil {
			return fmt.Errorf("heartbeat of group %s: %w", q.Group, err)
		}
		q.MemberEpoch, q.RebalanceTimeoutMillis, q.SubscribedTopicNames, q.Topics = r.MemberEpoch, -1, nil, nil
		if r.Assignment != nil {
			for _, t := range r.Assignment.Topics {
				q.Topics = append(q.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
			}
		}
		if err := sleepFor(ctx, time.Duration(r.HeartbeatIntervalMillis)*time.Millisecond); err != nil {
			return err
		}
	}
}
