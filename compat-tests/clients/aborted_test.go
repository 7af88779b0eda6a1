package clients

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

// Two aborted transactions overlap, and the one that began later ends first.
func TestOverlappingAbortedTransactions(t *testing.T) {
	log := compacted{topic: fmt.Sprint("aborted-", time.Now().UnixNano()), bootstrap: bootstrap(t)}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	producers := map[string]*kgo.Client{}
	for _, name := range []string{"a", "b"} {
		cl, err := kgo.NewClient(kgo.SeedBrokers(log.bootstrap), kgo.DefaultProduceTopic(log.topic), kgo.TransactionalID(log.topic+name))
		check(t, err)
		t.Cleanup(cl.Close)
		producers[name] = cl
	}
	admin := kadm.NewClient(producers["a"])
	_, err := admin.CreateTopic(ctx, 1, 1, nil, log.topic)
	check(t, err)
	// Each step takes one offset.
	for _, step := range []string{"a begins", "b begins", "b writes", "b aborts", "b begins", "a writes", "a aborts", "b writes", "b commits"} {
		name, action, _ := strings.Cut(step, " ")
		cl := producers[name]
		if action == "begins" {
			check(t, cl.BeginTransaction())
		}
		if action == "aborts" || action == "commits" {
			check(t, cl.EndTransaction(ctx, action == "commits"))
		} else {
			check(t, cl.ProduceSync(ctx, kgo.KeyStringRecord("k", step)).FirstErr())
		}
		log.end++
		sluicetest.Until(t, time.Minute, "the offset of the step "+step, func() bool {
			ends, err := admin.ListEndOffsets(ctx, log.topic)
			return err == nil && ends[log.topic][0].Offset == log.end
		})
	}
	log.end-- // some readers must end at a record
	for _, start := range []int64{0, 2} {
		checkEveryReader(ctx, t, log, start, []int64{4, 7}, "kafka-go") // it ignores the aborted transactions
	}
}
