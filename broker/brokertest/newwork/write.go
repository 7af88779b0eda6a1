package newwork

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// abortedPrefix begins the value of every record whose transaction the application aborts.
const abortedPrefix = "aborted "

// A round has the values that the brokers have acknowledged. No value is ever written twice.
type round struct {
	records, jobs, messages []string
}

// write is the producers' half of a round.
func (w *Work) write(ctx context.Context) (r round, err error) {
	if w.idempotent == nil {
		w.idempotent, err = w.cluster.client()
		if err != nil {
			return r, err
		}
		w.running = &transactor{cluster: w.cluster, id: "audit-running"}
	}
	w.rounds++
	value := func(what string) string { return fmt.Sprintf("%s of round %d", what, w.rounds) }

	r.records = []string{value("record 1"), value("record 2")}
	if err := produce(ctx, w.idempotent, Topic, r.records...); err != nil {
		return r, fmt.Errorf("the idempotent producer: %w", err)
	}
	restarted := &transactor{cluster: w.cluster, id: "audit-restarted"}
	defer restarted.close()
	// This one never returns, so no later transaction of its own ends one whose marker was lost.
	retiring := &transactor{cluster: w.cluster, id: fmt.Sprint("audit-retiring-", w.rounds)}
	defer retiring.close()
	for _, t := range []*transactor{w.running, restarted, retiring} {
		committed, err := t.transact(ctx, value(t.id), kgo.TryCommit)
		if err == nil {
			_, err = t.transact(ctx, abortedPrefix+value(t.id), kgo.TryAbort)
		}
		if err != nil {
			return r, fmt.Errorf("the producer %s: %w", t.id, err)
		}
		r.records = append(r.records, committed)
	}
	if !w.cluster.ClassicOnly {
		r.jobs = []string{value("job 1"), value("job 2")}
		if err := produce(ctx, w.idempotent, Queue, r.jobs...); err != nil {
			return r, fmt.Errorf("the producer of jobs: %w", err)
		}
	}
	if w.cluster.SQS != "" {
		r.messages = []string{value("message")}
		if _, err := w.cluster.callSQS(ctx, "SendMessage", map[string]any{"MessageBody": r.messages[0]}); err != nil {
			return r, err
		}
	}
	return r, nil
}

// produce writes one batch for each value. It ends with ctx, although a request in flight does not.
func produce(ctx context.Context, client *kgo.Client, topic string, values ...string) error {
	for _, value := range values {
		err := produceOne(ctx, client, topic, value)
		// If the end of Load has left a record in the client's buffer, the client fails those behind it too.
		if errors.Is(err, context.Canceled) && ctx.Err() == nil {
			err = produceOne(ctx, client, topic, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func produceOne(ctx context.Context, client *kgo.Client, topic, value string) error {
	result := make(chan error, 1)
	client.Produce(ctx, &kgo.Record{Topic: topic, Value: []byte(value)}, func(_ *kgo.Record, err error) { result <- err })
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// A transactor is an application with a transactional ID.
type transactor struct {
	cluster Cluster
	id      string
	client  *kgo.Client // nil until it starts, and after a failure
}

// transactionTimeout is how long the transaction of a killed application may hold back the readers.
const transactionTimeout = 10 * time.Second

// transact runs a transaction of one record, and returns its value. A coordinator that has lost records
// may fail a transaction, so the application restarts once. It must not need a restart for each lost epoch.
func (t *transactor) transact(ctx context.Context, value string, end kgo.TransactionEndTry) (string, error) {
	first := t.attempt(ctx, value, end)
	if first == nil {
		return value, nil
	}
	t.close()
	value += ", repeated"
	if err := t.attempt(ctx, value, end); err != nil {
		t.close()
		return "", errors.Join(first, fmt.Errorf("after a restart: %w", err))
	}
	return value, nil
}

func (t *transactor) attempt(ctx context.Context, value string, end kgo.TransactionEndTry) (err error) {
	if t.client == nil {
		t.client, err = t.cluster.client(kgo.TransactionalID(t.id), kgo.TransactionTimeout(transactionTimeout))
		if err != nil {
			return err
		}
	}
	defer context.AfterFunc(ctx, t.client.Close)() // BeginTransaction takes no context
	if err := t.client.BeginTransaction(); err != nil {
		return err
	}
	if err := produce(ctx, t.client, Topic, value); err != nil {
		return err
	}
	return t.client.EndTransaction(ctx, end)
}

func (t *transactor) close() {
	if t.client != nil {
		t.client.Close()
	}
	t.client = nil
}
