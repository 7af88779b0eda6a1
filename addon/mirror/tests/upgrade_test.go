package tests

import (
	"testing"

	"sluice/addon/mirror/mirrors"
	"sluice/broker/brokertest/apitest"
	"sluice/protocol/ext/mirror/definition"
)

// The controller checks only new mirrors, so the broker that forwards a change of the login must refuse it.
func TestMirror_GivesNoLoginToABrokerWithoutMirrors(t *testing.T) {
	t.Parallel()
	runMirror(t, 2, func(l mirrorLink) {
		source := definition.Source{Seeds: l.source.Addresses()}
		l.source.CreateTopic("t", 1)
		l.create("t")
		l.awaitCopy("t")
		active := l.ActiveController()
		l.Must(apitest.Register(l.Dial(active.ControllerAddress()), active.ClusterID(), 3))
		l.Converge()
		l.Contains(mirrors.Alter(l.Context(), l.Kafka, mirrors.Mirror{Name: l.name}, mirrors.Change{Source: &source}), "Broker 3 does not support mirrors")
		l.Must(mirrors.Delete(l.Context(), l.Kafka, l.name))
	})
}
