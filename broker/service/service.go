// Package service runs a node's background services. broker/node/services.go lists the broker's
// own, and each add-on returns its own in addon.Parts.
//
// A service is a Step function. Each would otherwise need its own loop, election, back-off and report,
// and copies of those drift apart. The Frame supplies them once, by these rules:
//
//  1. Turns. A node runs a service while its applied metadata gives it the turn. A service without a
//     turn has no goroutine and no timer.
//  2. Catching up. That metadata may be old. So the turn of a placed service begins by waiting for
//     all that the controller has committed, which may end the turn again before its first step.
//  3. Hand-over. Losing the turn cancels the step. On one node, the steps of a service never overlap.
//     Two nodes can overlap, so each write of a placed service must be conditional, or harmless twice.
//  4. Failure. A step that fails is repeated after a growing pause. One failure is usually a leader
//     change, so the log has the second in a row, a reminder now and then, and the recovery.
//  5. Order. Services start in the order of their table and stop in reverse, before the node hands
//     over its partitions.
//  6. Items. A service that works on many items hands those that are due to a Queue, which limits the
//     concurrency, pauses an item that fails and keeps its error. The service fails while an item does.
//
// Failure detection and the upkeep of replicas do not use the frame. They must not wait for metadata,
// and must go on while the node hands over.
package service

import (
	"context"
	"time"

	"sluice/internal/clock"
	"sluice/protocol/ext/owntopic"
	"sluice/replication/metadata"
)

// Service is a row of a node's table. Name and Step are required.
type Service struct {
	// Name appears in logs, metrics and findings, so a released one does not change.
	Name string
	// Where chooses the node that has the turn. With nil every node has it, even without a quorum.
	Where Placement
	// If limits the turn to the times when there is work. Every metadata delta calls it, so it is cheap.
	If func(*metadata.Image) bool
	// Clock times the steps. It is nil for the node's, which tests can advance.
	Clock clock.Clock
	// Delay is the time from the beginning of a turn to its first step.
	Delay time.Duration

	// Step does the work that is due, and returns when more will be. It returns soon after its context
	// has ended. After an error, the frame may call it earlier than it asks.
	Step func(context.Context) (Due, error)
	// End follows the last step of each turn, on the same goroutine. It may be nil.
	End func()
	// Failures returns those of the service's queues. It may be nil.
	Failures func() []ItemFailure
}

// A Placement reports whether a node has a service's turn. At most one node has it in any image.
type Placement func(image *metadata.Image, self metadata.BrokerID) bool

// OneBroker chooses the active broker with the lowest ID. During a migration it passes over those of Apache
// Kafka, where the service would not run.
var OneBroker = OneBrokerThat(func(b *metadata.Broker) bool {
	_, isSluice := b.Features[owntopic.SealFeature] // every Sluice broker registers it
	return isSluice
})

// OneBrokerThat is OneBroker for a service that some brokers cannot run, because of their static settings.
// Their registrations must say so, or the turn could go to one of them and the service would run nowhere.
func OneBrokerThat(able func(*metadata.Broker) bool) Placement {
	return func(image *metadata.Image, self metadata.BrokerID) bool {
		chosen := FirstBrokers(image, 1, able)
		return len(chosen) > 0 && chosen[0] == self
	}
}

// FirstBrokers returns the n active brokers with the lowest IDs among those that are able, or fewer.
func FirstBrokers(image *metadata.Image, n int, able func(*metadata.Broker) bool) (first []metadata.BrokerID) {
	for _, id := range image.ActiveBrokers() {
		if b, _ := image.Broker(id); len(first) < n && able(b) {
			first = append(first, id)
		}
	}
	return first
}

// LeaderOf chooses the leader of a topic's first partition, and no node while the topic is missing.
func LeaderOf(topic string) Placement {
	return func(image *metadata.Image, self metadata.BrokerID) bool {
		t, exists := image.Topic(topic)
		return exists && t.Partitions[0].Leader == self
	}
}

// Due says when the next step is due: after a time or on a signal, whichever comes first. The zero
// value means that this turn needs no more steps.
type Due struct {
	timed  bool
	after  time.Duration // if timed
	signal <-chan struct{}
}

// After makes the next step due once d has passed on the service's clock.
func After(d time.Duration) Due { return Due{timed: true, after: d} }

// On makes the next step due when signal delivers. The channel must keep a signal that arrives during
// a step, as a wake.Signal does.
func On(signal <-chan struct{}) Due { return Due{signal: signal} }

// OrOn makes the step due earlier if signal delivers.
func (d Due) OrOn(signal <-chan struct{}) Due {
	d.signal = signal
	return d
}

// within makes the step due no later than after limit.
func (d Due) within(limit time.Duration) Due {
	if !d.timed || limit < d.after {
		return After(limit).OrOn(d.signal)
	}
	return d
}

// Wait returns when the step is due or ctx has ended.
func (d Due) Wait(ctx context.Context, c clock.Clock) {
	if d.timed && d.after <= 0 {
		return
	}
	elapsed := make(chan struct{})
	if d.timed {
		timer := c.AfterFunc(d.after, func() { close(elapsed) })
		defer timer.Stop()
	}
	select {
	case <-elapsed:
	case <-d.signal:
	case <-ctx.Done():
	}
}
