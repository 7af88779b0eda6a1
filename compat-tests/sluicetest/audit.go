package sluicetest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest/newwork"
)

// Work is an application that a test starts before a failure, and audits after the recovery.
type Work struct {
	*newwork.Work
	t testing.TB
}

// Reach describes a cluster that needs no login, and has no SQS endpoint.
func Reach(bootstrap ...string) newwork.Cluster {
	return newwork.Cluster{Options: []kgo.Opt{kgo.SeedBrokers(bootstrap...)}}
}

// BeginWork calls newwork.Begin, with topic configs of the form KEY=VALUE.
func BeginWork(t testing.TB, c newwork.Cluster, topicConfigs ...string) Work {
	t.Helper()
	work, err := newwork.Begin(t.Context(), c, topicConfigs...)
	t.Cleanup(work.Close)
	if err != nil {
		t.Fatalf("the work before the failure: %v", err)
	}
	return Work{work, t}
}

// Audit fails the test unless the application's new work is delivered.
func (w Work) Audit() {
	w.t.Helper()
	if err := w.Check(w.t.Context()); err != nil {
		w.t.Fatalf("the audit of new work fails:\n%v", err)
	}
}
