package cluster

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

var clientLog = flag.String("client-log", "", "the clients of the failover matrix whose requests are logged: any of writer, readers and workers")

// fastFailover has the settings of docs/operate/cluster.md.
var fastFailover = []kgo.Opt{
	kgo.ProduceRequestTimeout(2 * time.Second), kgo.RequestTimeoutOverhead(500 * time.Millisecond), kgo.MetadataMinAge(250 * time.Millisecond),
	kgo.MetadataMaxAge(time.Second), kgo.FetchMaxWait(500 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
}

// failoverClients are a producer, and for each node a consumer group, a share group and a transactional
// producer that it coordinates. Each uses the three partitions of a topic, of which each node leads one.
type failoverClients struct {
	*trial // without a Cluster, since the nodes may be Kafka's
	seeds  []string

	mu        sync.Mutex
	progress  map[flow]int64          // of the groups and transactions; it only grows
	commits   map[flow]map[int64]bool // the offsets whose commits were acknowledged
	delivered map[flow]map[int64]bool // by offset, whether a broker has confirmed the acceptance

	transacted []string // the values of the committed transactions
}

// startFailoverClients returns when all clients have made progress.
func startFailoverClients(t *testing.T, cl *kgo.Client, seeds []string) *failoverClients {
	t.Helper()
	c := &failoverClients{
		trial: &trial{history: newHistory(), client: cl}, seeds: seeds,
		progress: map[flow]int64{}, commits: map[flow]map[int64]bool{}, delivered: map[flow]map[int64]bool{},
	}
	c.interval = 50 * time.Millisecond
	createLedBy(t, cl, topic, 0, 1, 2)
	createLedBy(t, cl, transactedTopic, 0, 1, 2)
	life, end := context.WithCancel(t.Context())
	t.Cleanup(func() {
		end()
		c.writing.Wait()
		c.reading.Wait()
	})
	var write context.Context
	write, c.stopWriting = context.WithCancel(life)
	admin := kadm.NewClient(cl)
	for node := range int32(len(seeds)) {
		readers, workers := coordinatedBy(t, admin.FindGroupCoordinators, "readers", node+1), coordinatedBy(t, admin.FindGroupCoordinators, "workers", node+1)
		createShareGroup(t, cl, workers)
		for partition := range c.width {
			committed, accepted := flow{commitFlow, readers, partition}, flow{queueFlow, workers, partition}
			c.mu.Lock()
			c.progress[committed], c.commits[committed] = 0, map[int64]bool{}
			c.progress[accepted], c.delivered[accepted] = 0, map[int64]bool{}
			c.mu.Unlock()
		}
		c.startReader(life, t, readers)
		c.startWorker(life, t, workers)
		c.startTransactions(life, write, t, coordinatedBy(t, admin.FindTxnCoordinators, "transactions", node+1))
	}
	writer := c.open(life, t, "writer", kgo.RecordPartitioner(kgo.ManualPartitioner()))
	c.writing.Go(func() { c.write(life, write, writer, 0) })
	c.awaitFlow(t)
	return c
}

// coordinatedBy returns a group's name or a transactional ID whose coordinator is the node (from 1).
func coordinatedBy(t *testing.T, find func(context.Context, ...string) kadm.FindCoordinatorResponses, prefix string, node int32) (name string) {
	t.Helper()
	tried := 0
	sluicetest.Eventually(t, time.Minute, func(ctx context.Context) error {
		name = fmt.Sprintf("%s-%d", prefix, tried)
		found := find(ctx, name)[name]
		if found.Err == nil && found.NodeID != node {
			tried++
			return fmt.Errorf("node %d coordinates %s", found.NodeID, name)
		}
		return found.Err
	})
	return name
}

func (c *failoverClients) open(life context.Context, t *testing.T, name string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	if *clientLog != "" && strings.Contains(*clientLog, strings.Split(name, "-")[0]) {
		options = append(options, kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelDebug, func() string { return time.Now().Format("15:04:05.000 ") + name + " " })))
	}
	// Without AlwaysRetryEOF, franz-go takes a node that dies during a handshake for a wrong TLS setting.
	cl, err := kgo.NewClient(slices.Concat(fastFailover, options, []kgo.Opt{kgo.SeedBrokers(c.seeds...), kgo.WithContext(life), kgo.AlwaysRetryEOF()})...)
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

// startReader starts a group's only member, which commits after each poll.
func (c *failoverClients) startReader(life context.Context, t *testing.T, group string) {
	cl := c.open(life, t, group, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
	c.reading.Go(func() {
		defer cl.Close()
		for life.Err() == nil {
			cl.PollFetches(life).EachRecord(func(r *kgo.Record) { c.note(group, place{r.Partition, r.Offset}, c.valueOf(r)) })
			offsets := cl.UncommittedOffsets()
			if len(offsets) == 0 || cl.CommitUncommittedOffsets(life) != nil {
				continue
			}
			c.mu.Lock()
			for partition, o := range offsets[topic] {
				f := flow{commitFlow, group, partition}
				c.commits[f][o.Offset] = true
				c.progress[f] = max(c.progress[f], o.Offset)
			}
			c.mu.Unlock()
		}
	})
}

// startWorker starts a share group's only member, which accepts its records after each poll.
func (c *failoverClients) startWorker(life context.Context, t *testing.T, group string) {
	var refused sync.Map // the partitions with a failed acknowledgement since the last poll
	cl := c.open(life, t, group, kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		for _, r := range results {
			if r.Err != nil {
				refused.Store(r.Partition, true)
			}
		}
	}))
	c.reading.Go(func() {
		defer cl.Close()
		for life.Err() == nil {
			records := cl.PollFetches(life).Records()
			refused.Clear()
			for _, r := range records {
				c.read(place{r.Partition, r.Offset}, c.valueOf(r))
				r.Ack(kgo.AckAccept)
			}
			flushed := cl.FlushAcks(life) == nil
			for _, r := range records {
				_, failed := refused.Load(r.Partition)
				c.noteDelivery(flow{queueFlow, group, r.Partition}, r.Offset, flushed && !failed)
			}
		}
	})
}

const transactedTopic = "transacted"

// startTransactions starts a producer that writes to all partitions in each transaction. After an error, a new
// client takes over its ID, as an application would.
func (c *failoverClients) startTransactions(life, write context.Context, t *testing.T, id string) {
	f := flow{kind: transactionFlow, group: id}
	c.mu.Lock()
	c.progress[f] = 0
	c.mu.Unlock()
	transact := func(cl *kgo.Client, value string) error {
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
		var records []*kgo.Record
		for partition := range c.width {
			records = append(records, &kgo.Record{Topic: transactedTopic, Partition: partition, Value: []byte(value)})
		}
		if err := cl.ProduceSync(life, records...).FirstErr(); err != nil {
			return err
		}
		return cl.EndTransaction(life, kgo.TryCommit)
	}
	c.writing.Go(func() {
		for sequence := 0; write.Err() == nil; {
			cl := c.open(life, t, id, kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
			for tick := time.Tick(c.interval); write.Err() == nil; <-tick {
				sequence++
				value := fmt.Sprint(id, "/", sequence)
				if transact(cl, value) != nil {
					break
				}
				c.mu.Lock()
				c.progress[f]++
				c.transacted = append(c.transacted, value)
				c.mu.Unlock()
			}
			cl.Close()
		}
	})
}

// judgeTransactions looks for each committed transaction's record in each partition.
func (c *failoverClients) judgeTransactions(t *testing.T) {
	t.Helper()
	type record struct {
		value     string
		partition int32
	}
	missing := map[record]bool{}
	for _, value := range c.transacted { // the producers have ended
		for partition := range c.width {
			missing[record{value, partition}] = true
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), progressLimit)
	defer cancel()
	cl := c.open(ctx, t, "audit", kgo.ConsumeTopics(transactedTopic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	for len(missing) > 0 && ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { delete(missing, record{string(r.Value), r.Partition}) })
	}
	if len(missing) > 0 {
		c.problem("%d records of committed transactions are lost", len(missing))
	}
}

func (c *failoverClients) noteDelivery(f flow, offset int64, confirmed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.delivered[f][offset] {
		c.problem("%v: offset %d was delivered again after its acceptance was confirmed", f, offset)
	}
	c.delivered[f][offset] = confirmed
	if confirmed {
		c.progress[f]++
	}
}

func (c *failoverClients) valueOf(r *kgo.Record) value {
	v, err := parseValue(r.Value)
	if err != nil {
		c.problem("partition %d: what is this at offset %d? %q", r.Partition, r.Offset, r.Value)
	}
	return v
}

// counts returns a counter of each flow's acknowledged work.
func (c *failoverClients) counts() map[flow]int64 {
	c.mu.Lock()
	counts := maps.Clone(c.progress)
	c.mu.Unlock()
	lanes := c.lanes()
	for partition := range c.width {
		counts[flow{kind: writeFlow, partition: partition}] = int64(lanes[lane{0, partition}])
	}
	return counts
}

// awaitFlow waits until every flow makes progress within the same short time.
func (c *failoverClients) awaitFlow(t *testing.T) {
	t.Helper()
	sluicetest.Eventually(t, 2*time.Minute, func(context.Context) error {
		before := c.counts()
		time.Sleep(stallTime)
		for f, count := range c.counts() {
			if count == before[f] {
				return fmt.Errorf("%v: no progress; problems: %q", f, c.found())
			}
		}
		return nil
	})
}

// audit ends the writes, and returns what has been lost of all that the brokers have acknowledged.
func (c *failoverClients) audit(t *testing.T) (problems []string) {
	t.Helper()
	c.stopWriting()
	c.writing.Wait()
	c.awaitGroups(t)
	c.awaitDeliveries(t)
	c.judgeLogsAt(t, c.seeds)
	c.judgeCommits(t)
	c.judgeTransactions(t)
	return c.found()
}

// awaitDeliveries waits until each share group has got every record. One whose response was lost
// comes again when its lock has expired.
func (c *failoverClients) awaitDeliveries(t *testing.T) {
	t.Helper()
	written := c.lanes()
	sluicetest.Eventually(t, progressLimit, func(context.Context) error {
		c.mu.Lock()
		defer c.mu.Unlock()
		for f, offsets := range c.delivered {
			if want := int(written[lane{0, f.partition}]); len(offsets) != want {
				return fmt.Errorf("%v: %d of %d records were delivered", f, len(offsets), want)
			}
		}
		return nil
	})
}

// judgeCommits looks for each acknowledged commit in the offsets topic, because later commits hide a
// lost one from OffsetFetch. The topic is too small to be compacted.
func (c *failoverClients) judgeCommits(t *testing.T) {
	t.Helper()
	missing := map[flow]map[int64]bool{}
	c.mu.Lock()
	for f, offsets := range c.commits {
		missing[f] = maps.Clone(offsets)
	}
	c.mu.Unlock()
	cl := openReader(t, c.seeds, "__consumer_offsets")
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), progressLimit)
	defer cancel()
	for len(missing) > 0 && ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			var key kmsg.OffsetCommitKey
			var committed kmsg.OffsetCommitValue
			if key.ReadFrom(r.Key) == nil && key.Version <= 1 && committed.ReadFrom(r.Value) == nil {
				delete(missing[flow{commitFlow, key.Group, key.Partition}], committed.Offset)
			}
		})
		maps.DeleteFunc(missing, func(_ flow, offsets map[int64]bool) bool { return len(offsets) == 0 })
	}
	for f, offsets := range missing {
		c.problem("%v: %d acknowledged commits are lost, the first of offset %d", f, len(offsets), slices.Min(slices.Collect(maps.Keys(offsets))))
	}
}
