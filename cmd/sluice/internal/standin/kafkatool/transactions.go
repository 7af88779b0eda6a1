package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/transactions"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

type transactionsTool struct {
	*invocation
	id, pattern, topic                  string
	partition, broker, coordinatorEpoch int32
	maxMinutes                          int32
	longerThanMs                        int64
	startOffset, producerID             int64
	producerEpoch                       int16
}

func transactionsCommand(ctx context.Context, in *invocation) error {
	t, f, conn := &transactionsTool{invocation: in}, in.flags, in.connectionFlags("", "")
	f.BoolP("version", "v", false, versionHelp)
	f.StringVar(&t.id, "transactional-id", "", "the transactional `ID` to describe or terminate")
	in.alias("transactional-id", "transactionalId")
	f.StringVar(&t.pattern, "transactional-id-pattern", "", "list only the IDs that match this regular expression")
	f.Int64Var(&t.longerThanMs, "duration-filter", -1, "list only transactions that started more than `MILLISECONDS` ago")
	f.StringVar(&t.topic, "topic", "", "the topic")
	f.Int32Var(&t.partition, "partition", 0, "the partition")
	f.Int32Var(&t.broker, "broker-id", transactions.None, "ask this broker instead of the leader")
	f.Int32Var(&t.maxMinutes, "max-transaction-timeout", 15, "find only transactions that have been idle for this many `MINUTES`")
	f.Int64Var(&t.startOffset, "start-offset", 0, "the first offset of the transaction to abort")
	f.Int64Var(&t.producerID, "producer-id", 0, "instead of --start-offset, with both epochs")
	f.Int16Var(&t.producerEpoch, "producer-epoch", 0, "the epoch of --producer-id")
	f.Int32Var(&t.coordinatorEpoch, "coordinator-epoch", 0, "the epoch of its coordinator")
	actions := map[string]action{
		"list":                      {t.list, []string{"duration-filter", "transactional-id-pattern"}},
		"describe":                  {t.describe, []string{"transactional-id"}},
		"describe-producers":        {t.describeProducers, []string{"topic", "partition", "broker-id"}},
		"find-hanging":              {t.findHanging, []string{"topic", "partition", "broker-id", "max-transaction-timeout"}},
		"abort":                     {t.abort, []string{"topic", "partition", "start-offset", "producer-id", "producer-epoch", "coordinator-epoch"}},
		"forceTerminateTransaction": {t.terminate, []string{"transactional-id"}},
	}
	selected, err := in.selectCommand(actions, nil)
	if err != nil {
		return err
	}
	return conn.admin(ctx, actions[selected].run)
}

func (t *transactionsTool) list(ctx context.Context, c *connect.Client) error {
	listed, err := transactions.List(ctx, c.Client, transactions.Filter{Pattern: t.pattern, LongerThanMs: ifGiven(t.invocation, "duration-filter", t.longerThanMs)})
	if err != nil {
		return connect.Failure(c, err)
	}
	var rows [][]any
	for _, l := range listed {
		rows = append(rows, []any{l.ID, l.Coordinator, l.ProducerID, l.State})
	}
	t.printTabbed("TransactionalId Coordinator ProducerId TransactionState", rows)
	return nil
}

func (t *transactionsTool) describe(ctx context.Context, c *connect.Client) error {
	if err := t.require("transactional-id"); err != nil {
		return err
	}
	d, err := transactions.Describe(ctx, c.Client, t.id)
	if err != nil {
		return connect.Failure(c, err)
	}
	var start, duration any = "None", "None"
	if d.StartMs >= 0 {
		start = d.StartMs
		duration = time.Now().UnixMilli() - d.StartMs
	}
	t.printTabbed("CoordinatorId TransactionalId ProducerId ProducerEpoch TransactionState TransactionTimeoutMs "+
		"CurrentTransactionStartTimeMs TransactionDurationMs TopicPartitions",
		[][]any{{d.Coordinator, d.ID, d.ProducerID, d.ProducerEpoch, d.State, d.TimeoutMs, start, duration, strings.Join(partitionNames(d.Partitions), ",")}})
	return nil
}

func partitionNames(partitions kadm.TopicsSet) (names []string) {
	partitions.Sorted().Each(func(topic string, partition int32) { names = append(names, partitionName(topic, partition)) })
	return names
}

func (t *transactionsTool) describeProducers(ctx context.Context, c *connect.Client) error {
	if err := t.require("topic", "partition"); err != nil {
		return err
	}
	producers, err := transactions.Producers(ctx, c.Client, kadm.TopicsSet{t.topic: {t.partition: {}}}, t.broker)
	if err != nil {
		return connect.Failure(c, err)
	}
	var rows [][]any
	for _, p := range producers {
		var start any = p.StartOffset
		if p.StartOffset == transactions.None {
			start = "None"
		}
		rows = append(rows, []any{p.ID, p.Epoch, p.CoordinatorEpoch, p.LastSequence, p.LastTimestampMs, start})
	}
	t.printTabbed("ProducerId ProducerEpoch LatestCoordinatorEpoch LastSequence LastTimestamp CurrentTransactionStartOffset", rows)
	return nil
}

func (t *transactionsTool) findHanging(ctx context.Context, c *connect.Client) error {
	const minuteMs = 60_000
	nowMs := time.Now().UnixMilli()
	search := transactions.Search{
		Partition: ifGiven(t.invocation, "partition", t.partition), Broker: ifGiven(t.invocation, "broker-id", t.broker),
		IdleSinceMs: nowMs - int64(t.maxMinutes)*minuteMs,
	}
	if t.topic != "" {
		search.Topics = []string{t.topic}
	} else if search.Broker == nil || search.Partition != nil {
		return errors.New("find-hanging needs --topic or --broker-id, and --partition needs --topic")
	}
	hanging, err := transactions.FindHanging(ctx, c.Client, search)
	if err != nil {
		return connect.Failure(c, err)
	}
	var rows [][]any
	for _, p := range hanging {
		rows = append(rows, []any{p.Topic, p.Partition, p.ID, p.Epoch, p.CoordinatorEpoch, p.StartOffset, p.LastTimestampMs, (nowMs - p.LastTimestampMs) / minuteMs})
	}
	t.printTabbed("Topic Partition ProducerId ProducerEpoch CoordinatorEpoch StartOffset LastTimestamp Duration(min)", rows)
	return nil
}

// abort does not check that the transaction hangs, because Kafka's tool does not.
func (t *transactionsTool) abort(ctx context.Context, c *connect.Client) error {
	by, err := t.oneOf("start-offset", "producer-id")
	if err := cmp.Or(t.require("topic", "partition"), err); err != nil {
		return err
	}
	p := transactions.Producer{Topic: t.topic, Partition: t.partition, ID: t.producerID, Epoch: t.producerEpoch, CoordinatorEpoch: t.coordinatorEpoch}
	if by == "start-offset" {
		p, err = transactions.OpenAt(ctx, c.Client, t.topic, t.partition, t.startOffset)
	} else {
		err = t.require("producer-epoch", "coordinator-epoch")
	}
	if err == nil {
		err = transactions.WriteAbortMarker(ctx, c.Client, p)
	}
	return connect.Failure(c, err)
}

// terminate succeeds if nothing is open, as Kafka's tool does.
func (t *transactionsTool) terminate(ctx context.Context, c *connect.Client) error {
	if t.id == "" {
		return errors.New("--transactionalId is required")
	}
	_, err := transactions.Abort(ctx, c.Client, t.id)
	if errors.Is(err, transactions.ErrNotOpen) || errors.Is(err, transactions.ErrCommitted) || errors.Is(err, kerr.TransactionalIDNotFound) {
		fmt.Fprintln(t.Err, "Nothing was aborted:", output.CleanLines(err.Error()))
		return nil
	}
	return connect.Failure(c, err)
}
