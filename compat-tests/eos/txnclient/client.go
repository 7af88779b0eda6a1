// Package txnclient has the Go clients that write, copy and read transactions, and that record them
// for package history.
package txnclient

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The clients in Java and Python have the same constants.
const (
	Lists, Copies      = "lists", "copies" // topics
	Partitions         = 4
	TransactionTimeout = 5 * time.Second
	CopierGroup        = "copiers"
)

// Client records each event with one write, so that a kill loses at most the last line.
type Client struct {
	Name    string    // also the transactional ID
	Launch  string    // differs between the clients that have one name
	Options []kgo.Opt // the addresses and the login
	History io.Writer
	Random  *rand.Rand
	Pause   time.Duration // between transactions

	number int // transactions begun
}

// Write appends to Lists until ctx ends or the client is fenced.
func (c *Client) Write(ctx context.Context) { c.incarnations(ctx, c.write) }

// Copy copies Lists to Copies until ctx ends or the client is fenced.
func (c *Client) Copy(ctx context.Context) { c.incarnations(ctx, c.copy) }

// Note records an event.
func (c *Client) Note(format string, args ...any) {
	if _, err := io.WriteString(c.History, strconv.FormatInt(time.Now().UnixNano(), 10)+" "+fmt.Sprintf(format, args...)+"\n"); err != nil {
		log.Fatal(err) // an event that is not recorded is worse than no client
	}
}

func (c *Client) options(more ...kgo.Opt) []kgo.Opt {
	return slices.Concat(c.Options, []kgo.Opt{
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.TransactionTimeout(TransactionTimeout), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}, more)
}

// incarnations replaces a client that fails with a new one, until ctx ends or another producer with
// the same transactional ID has fenced it.
func (c *Client) incarnations(ctx context.Context, run func(ctx context.Context, producer string) error) {
	for i := 0; ctx.Err() == nil; i++ {
		err := run(ctx, fmt.Sprintf("%s/%s.%d", c.Name, c.Launch, i))
		log.Printf("%s: incarnation %d ended: %v", c.Name, i, err)
		if errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch) {
			return
		}
	}
}

// write runs transactions in sequence. When ctx ends, it completes the open one and returns.
func (c *Client) write(ctx context.Context, producer string) error {
	cl, err := kgo.NewClient(c.options(kgo.TransactionalID(c.Name))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if _, _, err := cl.ProducerID(ctx); err != nil {
		return err
	}
	c.Note("initialised %s", producer)
	for ctx.Err() == nil {
		c.number++
		if err := c.transaction(cl, producer, fmt.Sprintf("%s:%d", producer, c.number)); err != nil {
			return err
		}
		wait(ctx, c.Pause+time.Duration(c.Random.IntN(40))*time.Millisecond)
	}
	return nil
}

func (c *Client) transaction(cl *kgo.Client, producer, txn string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	c.Note("begin %s %s", producer, txn)
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	var appended atomic.Bool
	for i := range 1 + c.Random.IntN(6) {
		partition := c.Random.Int32N(Partitions)
		value := fmt.Sprintf("%s:%d", txn, i)
		c.Note("append %s %s-%d %s", txn, Lists, partition, value)
		cl.Produce(ctx, &kgo.Record{Topic: Lists, Partition: partition, Value: []byte(value)}, func(r *kgo.Record, err error) {
			if err == nil {
				appended.Store(true)
				c.Note("appended %s %s-%d %s %d", txn, Lists, r.Partition, value, r.Offset)
			}
		})
	}
	chance := c.Random.IntN(100)
	if chance < 2 { // the coordinator will have aborted it
		wait(ctx, TransactionTimeout+time.Second)
	}
	if err := cl.Flush(ctx); err != nil {
		return err
	}
	// If every record has failed, franz-go turns a commit into an abort, and reports success.
	if 2 <= chance && chance < 15 || !appended.Load() {
		c.Note("abort %s", txn)
		if err := cl.EndTransaction(ctx, kgo.TryAbort); err != nil {
			return err
		}
		c.Note("aborted %s", txn)
		return nil
	}
	c.Note("commit %s", txn)
	if err := cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	c.Note("committed %s", txn)
	return nil
}

// copy copies the lists, partition by partition, and commits in each transaction the offsets that it has copied.
func (c *Client) copy(ctx context.Context, producer string) error {
	s, err := kgo.NewGroupTransactSession(c.options(
		kgo.TransactionalID(c.Name), kgo.ConsumerGroup(CopierGroup), kgo.ConsumeTopics(Lists),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second))...)
	if err != nil {
		return err
	}
	defer s.Close()
	for ctx.Err() == nil {
		if err := c.copySome(ctx, s, producer); err != nil {
			return err
		}
		wait(ctx, c.Pause)
	}
	return nil
}

func (c *Client) copySome(ctx context.Context, s *kgo.GroupTransactSession, producer string) error {
	polling, cancelPolling := context.WithTimeout(ctx, time.Second)
	defer cancelPolling()
	fetches := s.PollRecords(polling, 50)
	if fetches.NumRecords() == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	c.number++
	txn := fmt.Sprintf("%s:%d", producer, c.number)
	c.Note("begin %s %s", producer, txn)
	if err := s.Begin(); err != nil {
		return err
	}
	var failed atomic.Bool
	copied := 0
	fetches.EachRecord(func(r *kgo.Record) {
		value := fmt.Sprintf("%s:%d", txn, copied)
		copied++
		c.Note("consume %s %s-%d %d", txn, r.Topic, r.Partition, r.Offset)
		c.Note("append %s %s-%d %s", txn, Copies, r.Partition, value)
		s.Produce(ctx, &kgo.Record{Topic: Copies, Partition: r.Partition, Value: []byte(value)}, func(r *kgo.Record, err error) {
			if err != nil {
				failed.Store(true)
				return
			}
			c.Note("appended %s %s-%d %s %d", txn, Copies, r.Partition, value, r.Offset)
		})
	})
	if err := s.Client().Flush(ctx); err != nil {
		return err
	}
	asked := !failed.Load()
	if asked {
		c.Note("commit %s", txn)
	}
	committed, err := s.End(ctx, kgo.TransactionEndTry(asked))
	switch {
	case err != nil:
		return err
	case committed:
		c.Note("committed %s", txn)
	default:
		c.Note("aborted %s", txn)
	}
	return nil
}

// Read reads every partition from its beginning, as its records are committed.
func (c *Client) Read(ctx context.Context, isolation kgo.IsolationLevel) {
	from := map[string]map[int32]kgo.Offset{Lists: {}, Copies: {}}
	for _, partitions := range from {
		for partition := range int32(Partitions) {
			partitions[partition] = kgo.NewOffset().AtStart()
		}
	}
	cl, err := kgo.NewClient(c.options(kgo.ConsumePartitions(from), kgo.FetchIsolationLevel(isolation))...)
	if err != nil {
		log.Fatal(err)
	}
	defer cl.Close()
	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			c.Note("read %s %s-%d %d %s", c.Name, r.Topic, r.Partition, r.Offset, r.Value)
		})
	}
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
