package durability

// What TestPowerFailure writes before a cut, and expects to find after it.

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A counter stores the numbers from 0 on in one kind of data. After a cut, it continues with the first
// number that is missing.
type counter struct {
	name     string
	options  []kgo.Opt
	perRound int64 // a cut waits for a random count of new numbers, up to this one
	synced   bool  // the brokers sync this data at any setting
	store    func(ctx context.Context, client *kgo.Client, n int64) error
	// find returns the first number that is missing.
	find func(ctx context.Context, client *kgo.Client) (int64, error)

	acknowledged atomic.Int64 // the numbers below it
	durable      int64        // the numbers below it were found after the last cut
	lost         int64        // how many acknowledged numbers the cuts have taken
}

const tableKeys = 50

func newCounters(t *testing.T, bootstrap []string) []*counter {
	admin := kadm.NewClient(open(t, bootstrap[0]))
	small := map[string]*string{"segment.bytes": new("1048576")}
	compacted := map[string]*string{"segment.bytes": new("1048576"), "cleanup.policy": new("compact"), "min.cleanable.dirty.ratio": new("0.01")}
	_, err1 := admin.CreateTopic(t.Context(), 1, -1, small, "records")
	_, err2 := admin.CreateTopic(t.Context(), 1, -1, compacted, "table")
	_, err3 := admin.CreateTopic(t.Context(), 2, -1, small, "pairs")
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	transactional := []kgo.Opt{kgo.TransactionalID("pairs"), kgo.TransactionTimeout(10 * time.Second)}
	return []*counter{
		{name: "records", perRound: 1000, store: storeIn("records"), find: findRecords},
		{name: "compacted keys", perRound: 1000, store: storeIn("table"), find: findKeys},
		{name: "transactions", perRound: 50, store: storePair, find: findPairs, options: transactional},
		{name: "offset commits", perRound: 50, store: storeOffset, find: findOffset},
		{name: "topics", perRound: 2, store: storeTopic, find: findTopics, synced: true},
	}
}

func (c *counter) client(t *testing.T, bootstrap []string) *kgo.Client {
	return open(t, bootstrap[0], append([]kgo.Opt{
		kgo.SeedBrokers(bootstrap...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200 * time.Millisecond),
	}, c.options...)...)
}

// count stores numbers until ctx ends. Its client ends with it, so that it sends nothing after the cut.
func (c *counter) count(ctx context.Context, t *testing.T, bootstrap []string) {
	client := c.client(t, bootstrap)
	context.AfterFunc(ctx, client.Close)
	for n := c.durable; ctx.Err() == nil; n++ {
		if err := c.store(ctx, client, n); err != nil {
			if ctx.Err() == nil {
				t.Errorf("%s: number %d: %v", c.name, n, err)
			}
			return
		}
		c.acknowledged.Store(n + 1)
	}
}

func (c *counter) verify(t *testing.T, bootstrap []string, syncs bool) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	client := c.client(t, bootstrap)
	defer client.Close()
	promised := c.durable
	if syncs || c.synced {
		promised = c.acknowledged.Load()
	}
	found, err := c.find(ctx, client)
	if err != nil || found < promised {
		t.Errorf("%s: %d are there, and %d must be: %v", c.name, found, promised, err)
	}
	c.lost += max(c.acknowledged.Load()-found, 0)
	c.durable = found
	c.acknowledged.Store(found)
}

// numbered returns a record that is large enough for a round to fill some segments.
func numbered(topic string, partition int32, n int64) *kgo.Record {
	return &kgo.Record{Topic: topic, Partition: partition, Key: fmt.Append(nil, n%tableKeys), Value: fmt.Appendf(nil, "%-4000d", n)}
}

func storeIn(topic string) func(context.Context, *kgo.Client, int64) error {
	return func(ctx context.Context, client *kgo.Client, n int64) error {
		return client.ProduceSync(ctx, numbered(topic, 0, n)).FirstErr()
	}
}

// readNumbers returns the committed numbers of a partition, up to the end that it has now.
func readNumbers(ctx context.Context, client *kgo.Client, topic string, partition int32) (numbers []int64, _ error) {
	writer, err := kgo.NewClient(kgo.SeedBrokers(client.OptValue(kgo.SeedBrokers).([]string)...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return nil, err
	}
	defer writer.Close()
	end, err := writer.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Key: []byte("end"), Value: []byte("end")}).First()
	if err != nil {
		return nil, err
	}
	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}})
	for {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("read %s-%d up to offset %d: %w", topic, partition, end.Offset, err)
		}
		for r := range fetches.RecordsAll() {
			if r.Offset == end.Offset {
				return numbers, nil
			}
			if n, err := strconv.ParseInt(strings.TrimSpace(string(r.Value)), 10, 64); err == nil {
				numbers = append(numbers, n)
			}
		}
	}
}

func findRecords(ctx context.Context, client *kgo.Client) (int64, error) {
	numbers, err := readNumbers(ctx, client, "records", 0)
	for i, n := range numbers {
		if n != int64(i) {
			return int64(i), fmt.Errorf("record %d is %d", i, n)
		}
	}
	return int64(len(numbers)), err
}

// findKeys checks that each key has the last number that was written to it.
func findKeys(ctx context.Context, client *kgo.Client) (next int64, _ error) {
	numbers, err := readNumbers(ctx, client, "table", 0)
	latest := map[int64]int64{}
	for _, n := range numbers {
		latest[n%tableKeys] = n
		next = n + 1
	}
	for n := max(next-tableKeys, 0); n < next; n++ {
		if got, found := latest[n%tableKeys]; !found || got != n {
			return n, fmt.Errorf("the key of number %d is missing, or has %d", n, got)
		}
	}
	return next, err
}

func storePair(ctx context.Context, client *kgo.Client, n int64) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(ctx, numbered("pairs", 0, n), numbered("pairs", 1, n)).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(ctx, kgo.TryCommit)
}

// findPairs starts no producer with the transactional ID, so the brokers must end its transaction by themselves.
func findPairs(ctx context.Context, client *kgo.Client) (next int64, _ error) {
	var has [2]map[int64]bool
	for partition := range has {
		numbers, err := readNumbers(ctx, client, "pairs", int32(partition))
		if err != nil {
			return 0, err
		}
		has[partition] = map[int64]bool{}
		for _, n := range numbers {
			has[partition][n] = true
		}
	}
	for has[0][next] && has[1][next] {
		next++
	}
	return next, nil
}

// storeOffset commits an offset of the topic "pairs" with the number as its metadata. The offset itself stays
// within the log, so the brokers have no reason to change it.
func storeOffset(ctx context.Context, client *kgo.Client, n int64) error {
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "pairs", LeaderEpoch: -1, Metadata: fmt.Sprint(n + 1)})
	return kadm.NewClient(client).CommitAllOffsets(ctx, "counter", offsets)
}

func findOffset(ctx context.Context, client *kgo.Client) (int64, error) {
	offsets, err := kadm.NewClient(client).FetchOffsets(ctx, "counter")
	if o, found := offsets.Lookup("pairs", 0); found {
		return strconv.ParseInt(o.Metadata, 10, 64)
	}
	if errors.Is(err, kerr.GroupIDNotFound) {
		return 0, nil
	}
	return 0, err
}

// storeTopic paces itself, because a cut would otherwise meet hundreds of topics.
func storeTopic(ctx context.Context, client *kgo.Client, n int64) error {
	select {
	case <-ctx.Done():
	case <-time.After(500 * time.Millisecond):
	}
	_, err := kadm.NewClient(client).CreateTopic(ctx, 1, -1, nil, fmt.Sprint("topic-", n))
	return err
}

func findTopics(ctx context.Context, client *kgo.Client) (next int64, _ error) {
	topics, err := kadm.NewClient(client).ListTopics(ctx)
	for topics.Has(fmt.Sprint("topic-", next)) {
		next++
	}
	return next, err
}
