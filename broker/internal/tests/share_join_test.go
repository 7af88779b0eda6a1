package tests

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
)

func TestShareGroups_JoinIsAssignedAtOnceInTheDevProfile(t *testing.T) {
	t.Parallel()
	q := newQueue(brokertest.StartOnLoopback(t, 1, shareConfig()))
	join := kmsg.ShareGroupHeartbeatRequest{GroupID: "new", MemberID: "m", SubscribedTopicNames: []string{"t"}}
	resp, err := join.RequestWith(t.Context(), q.Kafka)
	q.Must(err)
	if resp.Assignment == nil || len(resp.Assignment.TopicPartitions) != 1 {
		t.Errorf("no assignment in %+v", resp)
	}
}
