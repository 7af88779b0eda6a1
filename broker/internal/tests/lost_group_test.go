package tests

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestLostGroup_MembersRejoinOnlyInTheDevProfile(t *testing.T) {
	t.Parallel()
	kafkaProfile := broker.Config{AutoFormat: true, Overrides: map[string]string{
		"listeners": "PLAINTEXT://localhost:9092", "offsets.topic.replication.factor": "1",
	}}
	for want, config := range map[*kerr.Error]broker.Config{kerr.UnknownMemberID: {}, kerr.GroupIDNotFound: kafkaProfile} {
		brokertest.RunWith(t, 1, config, func(c *brokertest.Cluster) {
			heartbeat := kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: 5}
			response, err := heartbeat.RequestWith(c.Context(), c.Kafka)
			c.Must(err)
			c.Equal(kerr.ErrorForCode(response.ErrorCode), want.Error())
		})
	}
}
