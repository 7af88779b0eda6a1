package brokertest

import (
	"context"
	"fmt"
	"strings"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/queue"
	"sluice/client/queue/jobtext"
)

// CreateQueue creates a queue with additional group configs. It has no back-off unless the test gives it one.
func (c *Cluster) CreateQueue(spec queue.Spec, configs ...string) {
	c.Helper()
	spec.Stated |= queue.FieldBackoff
	spec.Configs = jobtext.Pairs(configs...)
	c.Must(c.Queues.Create(c.Context(), spec))
}

// Counts checks a queue's counts that are not zero, such as "ready=1 dead=2".
func (c *Cluster) Counts(name, want string) queue.Description {
	c.Helper()
	d, err := c.Queues.Describe(c.Context(), name)
	c.Must(err)
	got, names := d.Error, strings.Fields("ready in-flight delayed blocked dying unscanned uncommitted dead")
	for i, n := range []int64{d.Ready, d.InFlight, d.Delayed, d.Blocked, d.Dying, d.Unscanned, d.Uncommitted, d.Dead} {
		if n != 0 {
			got += fmt.Sprintf(" %s=%d", names[i], n)
		}
	}
	c.Equal(strings.TrimSpace(got), want)
	return d
}

// Problems checks the reasons of a queue's problems, over all partitions, and returns their details.
func (c *Cluster) Problems(name, want string) (details string) {
	c.Helper()
	d, err := c.Queues.Describe(c.Context(), name)
	c.Must(err)
	var reasons []string
	for _, p := range d.Partitions {
		details += p.Problem
		for _, problem := range p.Problems {
			reasons = append(reasons, string(problem.Reason))
		}
	}
	c.Equal(strings.Join(reasons, " "), want)
	return details
}

// Worker returns a share consumer.
func (c *Cluster) Worker(group, topic string, options ...kgo.Opt) *kgo.Client {
	return c.Client(append(options, kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))...)
}

// Poll returns the records that one poll gets within two seconds.
func (c *Cluster) Poll(worker *kgo.Client) []*kgo.Record {
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Second)
	defer cancel()
	return worker.PollFetches(ctx).Records()
}

// Take checks the values of one Poll and acknowledges the records, unless status is 0. It needs
// virtual time.
func (c *Cluster) Take(worker *kgo.Client, want string, status kgo.AckStatus) []*kgo.Record {
	c.Helper()
	var values []string
	records := c.Poll(worker)
	for _, r := range records {
		values = append(values, string(r.Value))
		if status != 0 {
			r.Ack(status)
		}
	}
	c.Must(worker.FlushAcks(c.Context()))
	c.Equal(strings.Join(values, " "), want)
	synctest.Wait()
	return records
}
