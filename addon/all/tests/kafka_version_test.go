package tests

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestKafkaVersion_StoredConfigsWithoutEffectAreNamed(t *testing.T) {
	t.Parallel()
	const difference = "message.timestamp.difference.max.ms"
	dir := t.TempDir()
	brokertest.RunWith(t, 1, broker.Config{DataDir: dir, KafkaVersion: "3.3"}, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1, difference+"=1000", "segment.bytes=1000", "retention.ms=1000")
		c.Set(kmsg.ConfigResourceTypeBroker, "", "log."+difference, "5000")
		c.Equal(configFindings(c), "[]")
	})
	brokertest.RunWith(t, 1, broker.Config{DataDir: dir}, func(c *brokertest.Cluster) {
		c.Logged("stored config has no effect", "key", difference+" segment.bytes")
		c.Contains(c.Logs.FilterMessage("configuration").All(), "log."+difference)
		findings := configFindings(c)
		c.Equal(len(findings), "3")
		c.Contains(findings, "sluice config delete topic t "+difference)
		c.Contains(findings, "sluice config delete broker default log."+difference)
		c.Contains(findings, "must be at least 1048576")

		described, err := c.Admin.DescribeTopicConfigs(c.Context(), "t")
		c.Must(err)
		own := slices.DeleteFunc(described[0].Configs, func(e kadm.Config) bool { return e.Source != kmsg.ConfigSourceDynamicTopicConfig })
		c.Equal([]any{len(own), own[0].Key}, "[1 retention.ms]")
	})
}

// configFindings returns what `sluice doctor` would say about the stored configs.
func configFindings(c *brokertest.Cluster) []health.Finding {
	b, err := health.ReadBroker(c.Context(), c.Kafka.Broker(1), 1, health.Reading{Configs: true})
	c.Must(err)
	all := health.Check(health.Cluster{HasController: true, Brokers: []health.Broker{b, b}}) // each broker reports them
	return slices.DeleteFunc(all, func(f health.Finding) bool { return f.Code != "config-without-effect" })
}
