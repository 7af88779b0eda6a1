package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// cluster is a test's connection to the nodes, which keep their addresses across the upgrade.
type cluster struct {
	t      *testing.T
	nodes  *nodes
	client *kgo.Client
	admin  *kadm.Client
	// skippedIDs is how many schema IDs the next registration passes over. It is 0 unless the cluster has had a loss.
	skippedIDs int
}

func connect(t *testing.T, nodes *nodes) *cluster {
	c := &cluster{t: t, nodes: nodes}
	c.client = c.newClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
	c.admin = kadm.NewClient(c.client)
	return c
}

func (c *cluster) newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.nodes.Bootstrap()...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))...)
	c.must(err)
	c.t.Cleanup(client.Close)
	return client
}

func (c *cluster) must(errs ...error) {
	c.t.Helper()
	if err := errors.Join(errs...); err != nil {
		c.t.Fatal(err)
	}
}

// eventually retries condition. Each attempt has its own deadline, so that a failure reports the
// last real error and not the end of the wait.
func (c *cluster) eventually(condition func(context.Context) error) {
	c.t.Helper()
	sluicetest.Eventually(c.t, timeout, func(context.Context) error {
		ctx, cancel := context.WithTimeout(c.t.Context(), timeout/2)
		defer cancel()
		return condition(ctx)
	})
}

// tryCLI runs a client command of the binary that the nodes run, and returns its standard output.
func (c *cluster) tryCLI(ctx context.Context, args ...string) ([]byte, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, c.nodes.Nodes[0].Binary, args...)
	cmd.Args = append(cmd.Args, "--bootstrap-server", strings.Join(c.nodes.Bootstrap(), ","), "--timeout", timeout.String())
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("sluice %s: %w\n%s%s", strings.Join(args, " "), err, out, &stderr)
	}
	return out, nil
}

// cli is tryCLI for a command that must succeed.
func (c *cluster) cli(args ...string) []byte {
	c.t.Helper()
	out, err := c.tryCLI(c.t.Context(), args...)
	c.must(err)
	return out
}

// createTopic creates a topic with a replica on every node and the smallest segments.
func (c *cluster) createTopic(topic string, partitions int32, settings ...string) {
	c.t.Helper()
	configs := map[string]*string{}
	for _, setting := range append(settings, "segment.bytes=1048576") {
		key, value, _ := strings.Cut(setting, "=")
		configs[key] = &value
	}
	created, err := c.admin.CreateTopic(c.t.Context(), partitions, int16(len(c.nodes.Nodes)), configs, topic)
	c.must(err)
	// The release responds before the other brokers know the topic.
	for _, broker := range c.client.DiscoveredBrokers() {
		c.eventually(func(ctx context.Context) error {
			request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
			response, err := request.RequestWith(ctx, broker)
			if err == nil && response.Topics[0].TopicID != created.ID {
				return fmt.Errorf("a broker does not know topic %s yet", topic)
			}
			return err
		})
	}
}

// produce writes records as one batch each.
func (c *cluster) produce(client *kgo.Client, records ...*kgo.Record) {
	c.t.Helper()
	for _, r := range records {
		c.must(client.ProduceSync(c.t.Context(), r).FirstErr())
	}
}

func record(topic, key, value string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}
}

const fillerKey = "filler"

// roll closes the active segment of partition 0. The filler's keys are unique to survive compaction.
func (c *cluster) roll(topic, label string) {
	for i := range 2 {
		c.produce(c.client, record(topic, fmt.Sprint(fillerKey, label, i), strings.Repeat("x", 600<<10)))
	}
}

// read returns a partition's records below end, including transaction markers.
func (c *cluster) read(ctx context.Context, end kadm.ListedOffset, level kgo.IsolationLevel) ([]*kgo.Record, error) {
	client := c.newClient(kgo.KeepControlRecords(), kgo.FetchIsolationLevel(level),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{end.Topic: {end.Partition: kgo.NewOffset().AtStart()}}))
	defer client.Close()
	var records []*kgo.Record
	for next := int64(0); next < end.Offset; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("read %s-%d at offset %d: %w", end.Topic, end.Partition, next, err)
		}
		for r := range fetches.RecordsAll() {
			records, next = append(records, r), r.Offset+1
		}
	}
	return records, nil
}

// wantCommitted waits until a read_committed consumer of partition 0 sees exactly these KEY=VALUE
// pairs, apart from filler.
func (c *cluster) wantCommitted(topic, want string) {
	c.t.Helper()
	c.eventually(func(ctx context.Context) error {
		ends, err := c.admin.ListCommittedOffsets(ctx, topic)
		if err := errors.Join(err, ends.Error()); err != nil {
			return err
		}
		records, err := c.read(ctx, ends[topic][0], kgo.ReadCommitted())
		var pairs []string
		for _, r := range records {
			if !r.Attrs.IsControl() && !strings.HasPrefix(string(r.Key), fillerKey) {
				pairs = append(pairs, fmt.Sprintf("%s=%s", r.Key, r.Value))
			}
		}
		if got := strings.Join(pairs, " "); err == nil && got != want {
			return fmt.Errorf("%s contains %q, want %q", topic, got, want)
		}
		return err
	})
}
