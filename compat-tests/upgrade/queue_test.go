package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const queueName = "jobs"

// queueCounts is the part of `sluice queue describe` that counts records.
type queueCounts struct{ Ready, InFlight, Delayed, Blocked, Dying, Unscanned, Dead int }

// queue leaves a job in each state that a queue stores or rebuilds from the log.
func queue(c *cluster) func() {
	c.cli("queue", "create", queueName, "--partitions", "1", "--replicas", fmt.Sprint(len(c.nodes.Nodes)),
		"--fifo", "--backoff", "1h", "--max-backoff", "1h", "--bind", "job.*", "--set", "sluice.share.dedup.window.ms=3600000")
	send := func(key, value string, flags ...string) {
		c.cli(append([]string{"produce", queueName, value, "--key", key}, flags...)...)
	}
	send("job.a", "accepted", "--header", "dedup-id=1")
	send("job.b", "released")
	send("job.b", "blocked")
	send("job.c", "rejected")
	send("job.d", "delayed", "--header", "delay-ms=86400000")
	send("job.e", "accepted-later") // is finished above the start offset
	send("other", "unrouted")
	c.work(map[string]kgo.AckStatus{"released": kgo.AckRelease, "rejected": kgo.AckReject},
		"accepted#1", "accepted-later#1", "rejected#1", "released#1")
	stored := queueCounts{Delayed: 2, Blocked: 1, Dead: 1}
	configs := c.awaitQueue(stored)

	return func() {
		if got := c.awaitQueue(stored); !maps.Equal(got, configs) {
			c.t.Errorf("the queue's configs are %v, want %v", got, configs)
		}
		send("job.a", "duplicate", "--header", "dedup-id=1")
		send("job.a", "new", "--header", "dedup-id=2")
		c.cli("config", "set", "group", queueName, "sluice.share.retry.backoff.ms=0")
		c.cli("queue", "redrive", queueName)
		c.work(nil, "blocked#1", "new#1", "rejected#1", "released#2")
		c.awaitQueue(queueCounts{Delayed: 1})

		// The command deletes only the topics that are marked as the queue's own.
		c.cli("queue", "delete", queueName)
		c.eventually(func(ctx context.Context) error {
			topics, err := c.admin.ListTopics(ctx)
			if topics.Has(queueName) || topics.Has("dlq."+queueName) {
				return fmt.Errorf("the queue's topics remain in %v", topics.Names())
			}
			return err
		})
	}
}

// work takes as many jobs as want has, which lists them as VALUE#DELIVERY in sorted order. It accepts
// those that have no other outcome.
func (c *cluster) work(outcomes map[string]kgo.AckStatus, want ...string) {
	c.t.Helper()
	worker := c.newClient(kgo.ShareGroup(queueName), kgo.ConsumeTopics(queueName), kgo.FetchMaxWait(100*time.Millisecond))
	defer worker.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), timeout)
	defer cancel()
	var got []string
	for len(got) < len(want) && ctx.Err() == nil {
		for job := range worker.PollFetches(ctx).RecordsAll() {
			got = append(got, fmt.Sprintf("%s#%d", job.Value, job.DeliveryCount()))
			outcome, found := outcomes[string(job.Value)]
			if !found {
				outcome = kgo.AckAccept
			}
			job.Ack(outcome)
		}
		c.must(worker.FlushAcks(c.t.Context()))
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		c.t.Fatalf("the worker got %v, want %v", got, want)
	}
}

// awaitQueue waits until the queue has these counts, and returns its configs.
func (c *cluster) awaitQueue(want queueCounts) map[string]string {
	c.t.Helper()
	var got struct {
		queueCounts
		Configs map[string]string
	}
	c.eventually(func(ctx context.Context) error {
		out, err := c.tryCLI(ctx, "queue", "describe", queueName, "--output", "json")
		if err != nil {
			return err
		}
		c.must(json.Unmarshal(out, &got))
		if got.queueCounts != want {
			return fmt.Errorf("the queue has %+v, want %+v", got.queueCounts, want)
		}
		return nil
	})
	return got.Configs
}
