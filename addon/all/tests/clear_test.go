package tests

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// storedValues reads a topic of one partition from its start.
func storedValues(c *brokertest.Cluster, topic string) (values []string) {
	consumer := c.Client(kgo.ConsumeTopics(topic))
	defer consumer.Close()
	for _, r := range c.Poll(consumer) {
		values = append(values, string(r.Value))
	}
	return values
}

func TestClear_SeedsAgainAndSurvivesARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		config := broker.Config{DataDir: t.TempDir(), Init: filepath.Join(t.TempDir(), "setup.yaml")}
		const file = "topics: [{name: prices, partitions: 1, configs: {cleanup.policy: compact}, records: [{key: a, value: one}, {key: b, value: two}]}]"
		if err := os.WriteFile(config.Init, []byte(file), 0o600); err != nil {
			t.Fatal(err)
		}
		c := brokertest.Start(t, 1, config)
		for range 2 {
			c.Send("prices", "c:three")
			c.Clear()
			c.Clear()
			c.Equal(storedValues(c, "prices"), "[one two]")
		}
		c.Stop()
		c = brokertest.Start(t, 1, config)
		c.Equal(storedValues(c, "prices"), "[one two]")
	})
}
