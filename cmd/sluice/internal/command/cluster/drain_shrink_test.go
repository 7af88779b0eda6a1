package cluster

import (
	"testing"
	"testing/synctest"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/client/reassign"
	"sluice/protocol/ext/owntopic"
)

func TestUnsetMinimum_KeepsAnOperatorsChoice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.Start(t, 1, broker.Config{Overrides: map[string]string{"transaction.state.log.min.isr": "2"}})
		for topic, want := range map[string]string{owntopic.Transactions: "false", owntopic.ShareState: "true"} {
			c.CreateTopic(topic, 1, "min.insync.replicas=2")
			unset, err := reassign.UnsetMinimum(c.Context(), c.Kafka, 1, topic)
			c.Must(err)
			c.Equal(unset, want)
		}
	})
}
