package brokertest

import (
	"slices"

	"sluice/broker/brokertest/newwork"
)

// Work is an application that a test starts before a failure, and audits after the recovery.
type Work struct {
	*newwork.Work
	at *Cluster // whose clients it has
}

// BeginWork calls newwork.Begin, with topic configs of the form KEY=VALUE. Disconnect leaves the work's clients open.
func (c *Cluster) BeginWork(topicConfigs ...string) *Work {
	c.Helper()
	work, err := newwork.Begin(c.Context(), c.forWork(), topicConfigs...)
	c.Cleanup(work.Close)
	c.Must(err)
	c.Converge()
	return &Work{work, c}
}

// Audit fails the test unless the application's new work is delivered. If it ran at another cluster, it moves to this one.
func (c *Cluster) Audit(w *Work) {
	c.Helper()
	if w.at != c {
		w.Move(c.forWork())
		w.at = c
	}
	if err := w.Check(c.Context()); err != nil {
		c.Fatalf("the audit of new work fails:\n%v\n%s", err, c.Warnings())
	}
}

func (c *Cluster) forWork() newwork.Cluster {
	target := newwork.Cluster{Options: c.clientOptions(), HTTP: c.HTTP()}
	if len(c.users) > 0 {
		target.Options = append(target.Options, login(c.users[0]))
	}
	for _, node := range slices.Backward(c.Nodes) {
		if node != nil && node.SQSAddress() != "" {
			target.SQS = node.SQSAddress()
		}
	}
	return target
}
