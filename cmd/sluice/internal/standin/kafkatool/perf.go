package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
)

// defaultTransactionMs is how long a transaction lasts without --transaction-duration-ms.
const defaultTransactionMs = 3000

type perfTool struct {
	*invocation
	workload
	topic                     string
	records, warmup           int64
	throughput                float64 // records per second; negative for no limit
	intervalMs, transactionMs int64
}

func producerPerfTest(ctx context.Context, in *invocation) error {
	t, f, conn := &perfTool{invocation: in}, in.flags, in.connectionFlags("", "")
	f.StringVar(&t.topic, "topic", "", "the topic to write to")
	f.Int64Var(&t.records, "num-records", 0, "the number of records")
	f.Int64Var(&t.warmup, "warmup-records", 0, "also report the records after this many")
	f.Float64Var(&t.throughput, "throughput", 0, "at most this many records per second; -1 is no limit")
	f.Int64Var(&t.intervalMs, "reporting-interval", 5000, "report progress every `MILLISECONDS`")
	f.Int64Var(&t.transactionMs, "transaction-duration-ms", defaultTransactionMs, "use transactions, and commit each after this long")
	id := f.String("transactional-id", "", "use transactions with this `ID`")
	t.addFlags(f)
	in.refuse("print-metrics", "they are the Java client's metrics")
	in.alias("command-config", "producer.config")
	in.alias("command-property", "producer-props")
	in.args = spreadValues(in.args, "--command-property", "--producer-props")
	if err := in.parse(); err != nil {
		return err
	}
	conn.override("transactional.id", *id)
	s, fileErr := conn.properties()
	if err := cmp.Or(fileErr, in.require("topic", "num-records", "throughput"), t.check(), t.load(in)); err != nil {
		return err
	}
	producer, err := takeProducer(s, conn, t.topic)
	if err != nil {
		return err
	}
	// Java fills batches up to batch.size, and gives a larger record a batch of its own.
	batchBytes := min(max(cmp.Or(producer.batchBytes, javaBatchBytes), t.largest()+batchOverhead), producer.maxBytes)
	options := append(producer.options, kgo.ProducerBatchMaxBytes(int32(batchBytes)), kgo.MaxBufferedRecords(math.MaxInt32))
	transactionalID := s.take("transactional.id", "")
	if transactionalID == "" && f.Changed("transaction-duration-ms") {
		transactionalID = fmt.Sprintf("performance-producer-%016x", rand.Uint64())
	}
	if transactionalID == "" {
		t.transactionMs = 0
	} else {
		options = append(options, kgo.TransactionalID(transactionalID), kgo.TransactionTimeout(producer.transactionTimeout))
	}
	c, err := conn.open(ctx, s, options...)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Refused("write to the topic "+t.topic, t.run(ctx, c), "")
}

func (t *perfTool) check() error {
	switch {
	case t.records <= 0 || t.intervalMs <= 0 || t.transactionMs <= 0:
		return errors.New("--num-records, --reporting-interval and --transaction-duration-ms must be positive")
	case t.warmup < 0 || t.warmup >= t.records:
		return errors.New("--warmup-records must be from 0 to less than --num-records")
	case t.throughput == 0 || math.IsNaN(t.throughput):
		return errors.New("--throughput must be positive, or -1")
	}
	return nil
}

// run stops at the first failed record.
func (t *perfTool) run(ctx context.Context, c *connect.Client) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	began := time.Now()
	stats := newPerfStats(t.Out, began, milliseconds(t.intervalMs))
	if t.warmup > 0 {
		t.printf("Warmup first %d records. Steady state results will print after the complete test summary.\n", t.warmup)
	}
	for sent := int64(0); sent < t.records; {
		if t.transactionMs > 0 {
			if err := c.BeginTransaction(); err != nil {
				return err
			}
		}
		for opened := time.Now(); sent < t.records && ctx.Err() == nil; {
			if t.throughput > 0 {
				time.Sleep(time.Until(began.Add(milliseconds(int64(float64(sent) * 1000 / t.throughput)))))
			}
			sentAt, steady := time.Now(), t.warmup > 0 && sent >= t.warmup
			c.Produce(ctx, t.record(sent), func(r *kgo.Record, err error) {
				if err != nil {
					fail(err)
					return
				}
				stats.add(sentAt, time.Now(), len(r.Value), steady)
			})
			sent++
			if t.transactionMs > 0 && time.Since(opened) >= milliseconds(t.transactionMs) {
				break
			}
		}
		if err := t.complete(ctx, c); err != nil {
			return err
		}
	}
	stats.printTotals(time.Now())
	return nil
}

// complete waits for the acknowledgements, and ends the transaction if there is one.
func (t *perfTool) complete(ctx context.Context, c *connect.Client) error {
	ending, cancel := c.Bound(context.WithoutCancel(ctx))
	defer cancel()
	flushErr := c.Flush(ending)
	err := cmp.Or(context.Cause(ctx), flushErr)
	if t.transactionMs > 0 {
		err = cmp.Or(err, c.EndTransaction(ending, kgo.TransactionEndTry(err == nil)))
	}
	return err
}
