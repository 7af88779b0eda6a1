package newwork

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A consumer starts again in each round, and continues where the brokers say that it was.
type consumer struct {
	name    string
	due     func(round) *due
	consume func(context.Context, *due) error
}

func (c Cluster) consumers() []consumer {
	records := func(r round) *due { return newDue(r.records...) }
	all := []consumer{
		{"the read_committed reader", records, c.readCommitted},
		{"the classic group", records, func(ctx context.Context, d *due) error {
			return c.readInGroup(ctx, d, "audit-classic", withoutEpochs, kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second))
		}},
	}
	if !c.ClassicOnly {
		all = append(all, consumer{"the KIP-848 group", records, func(ctx context.Context, d *due) error {
			return c.readInGroup(ctx, d, "audit-848", keepEpochs, kgo.ServerSideBalancer())
		}}, consumer{"the queue", func(r round) *due { return newDue(r.jobs...) }, c.runJobs})
	}
	if c.SQS != "" {
		all = append(all, consumer{"the SQS queue", func(r round) *due { return newDue(r.messages...) }, c.receiveMessages})
	}
	return all
}

// due is what a consumer must get. It may also get old values again.
type due struct {
	got     map[string]int // how often each of them has come
	lastErr error          // that the client has survived; it may explain why a value is missing
}

func newDue(values ...string) *due {
	d := &due{got: map[string]int{}}
	for _, value := range values {
		d.got[value] = 0
	}
	return d
}

func (d *due) note(value string) {
	if _, isDue := d.got[value]; isDue {
		d.got[value]++
	}
}

// with returns the values whose count matches, in order.
func (d *due) with(match func(count int) bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.got)), func(value string) bool { return !match(d.got[value]) })
}

// await repeats a step until all values have come. The step may fail, as long as a later one succeeds.
func (d *due) await(ctx context.Context, step func() error) error {
	for {
		missing := d.with(func(count int) bool { return count == 0 })
		if len(missing) == 0 {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("it never gets %q (last error: %v)", missing, d.lastErr) //nolint:errorlint // it may be nil
		}
		_ = again.Do(ctx, nil, func() error {
			err := step()
			if err != nil && ctx.Err() == nil {
				d.lastErr = err
			}
			return err
		})
	}
}

// poll passes each record of one poll to handle.
func (d *due) poll(ctx context.Context, client *kgo.Client, handle func(*kgo.Record)) error {
	fetches := client.PollFetches(ctx)
	for r := range fetches.RecordsAll() {
		d.note(string(r.Value))
		handle(r)
	}
	if fetches.NumRecords() > 0 { // a repeated poll would wait for more
		return nil
	}
	return fetches.Err()
}

func (c Cluster) reader(topic string, options ...kgo.Opt) (*kgo.Client, error) {
	return c.client(append(options, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(500*time.Millisecond))...)
}

// readCommitted reads the whole topic, so it also finds an old aborted record that has been committed since.
func (c Cluster) readCommitted(ctx context.Context, d *due) error {
	client, err := c.reader(Topic, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer client.Close()
	var failures []error
	err = d.await(ctx, func() error {
		return d.poll(ctx, client, func(r *kgo.Record) {
			if strings.HasPrefix(string(r.Value), abortedPrefix) {
				failures = append(failures, fmt.Errorf("it gets %q at offset %d", r.Value, r.Offset))
			}
		})
	})
	if repeated := d.with(func(count int) bool { return count > 1 }); len(repeated) > 0 {
		failures = append(failures, fmt.Errorf("it gets %q more than once", repeated))
	}
	return errors.Join(append(failures, err)...)
}

func keepEpochs(*kmsg.OffsetCommitRequest) error { return nil }

// withoutEpochs commits as older clients do. The next member then cannot notice a shortened log by itself.
func withoutEpochs(request *kmsg.OffsetCommitRequest) error {
	for _, t := range request.Topics {
		for i := range t.Partitions {
			t.Partitions[i].LeaderEpoch = -1
		}
	}
	return nil
}

func (c Cluster) readInGroup(ctx context.Context, d *due, group string, adjust func(*kmsg.OffsetCommitRequest) error, options ...kgo.Opt) error {
	client, err := c.reader(Topic, append(options, kgo.ConsumerGroup(group), kgo.DisableAutoCommit())...)
	if err != nil {
		return err
	}
	defer client.Close()
	var lastCommit error
	err = d.await(ctx, func() error {
		before := maps.Clone(d.got)
		if err := d.poll(ctx, client, func(*kgo.Record) {}); err != nil {
			return err
		}
		lastCommit = client.CommitUncommittedOffsets(kgo.PreCommitFnContext(ctx, adjust))
		// A coordinator that lowers an offset removes the members. They join again, and repeat this poll.
		if errors.Is(lastCommit, kerr.UnknownMemberID) {
			d.got = before
		}
		return nil
	})
	return cmp.Or(err, lastCommit)
}

func (c Cluster) runJobs(ctx context.Context, d *due) error {
	client, err := c.reader(Queue, kgo.ShareGroup(Queue))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := d.await(ctx, func() error { return d.poll(ctx, client, func(r *kgo.Record) { r.Ack(kgo.AckAccept) }) }); err != nil {
		return err
	}
	return client.FlushAcks(ctx)
}
