package tests

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/broker/brokertest"
	"sluice/protocol/ext/owntopic"
)

// incompressible returns printable text that compression shrinks by less than half.
func incompressible(seed uint64, bytes int) string {
	random, text := rand.New(rand.NewPCG(seed, 0)), make([]byte, bytes)
	for i := range text {
		text[i] = byte('!' + random.IntN(94))
	}
	return string(text)
}

// notedOffsets returns an offset with 1,000 bytes of metadata for each of the first partitions of topic t.
func notedOffsets(partitions int32, at int64) kadm.Offsets {
	var offsets kadm.Offsets
	for p := range partitions {
		offsets.Add(kadm.Offset{Topic: "t", Partition: p, At: at, LeaderEpoch: -1, Metadata: incompressible(uint64(p), 1000)})
	}
	return offsets
}

func TestLargeOperation_BeyondTheLimitNamesTheSetting(t *testing.T) {
	t.Parallel()
	for limits, setting := range map[string]string{
		"offsets.topic.segment.bytes=1100000":                               "segment.bytes",
		"socket.request.max.bytes=1100000":                                  "max.message.bytes",
		"socket.request.max.bytes=4000000 queued.max.request.bytes=4400000": "max.message.bytes",
	} {
		brokertest.Run(t, 1, func(c *brokertest.Cluster) {
			group := strings.Repeat("g", 30_000)
			c.CreateTopic("t", 40)
			c.Contains(c.Admin.CommitAllOffsets(c.Context(), group, notedOffsets(40, 1)), "UNKNOWN_SERVER_ERROR")
			c.Logged("too large to store", "setting", setting)
			b, err := health.ReadBroker(c.Context(), c.Kafka.Broker(1), 1, health.Reading{Configs: true})
			c.Must(err)
			findings := health.Check(health.Cluster{HasController: true, Brokers: []health.Broker{b}})
			for _, part := range []string{"operation-too-large", "has refused to write 12", "the limit is 1100000", "raise " + setting + " of __consumer_offsets"} {
				c.Contains(findings, part)
			}
			c.Set(kmsg.ConfigResourceTypeTopic, owntopic.Offsets, setting, "2000000")
			c.Must(c.Admin.CommitAllOffsets(c.Context(), group, notedOffsets(40, 1)))
		}, strings.Fields(limits)...)
	}
}
