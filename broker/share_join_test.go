package broker_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShareGroups_JoinIsAssignedAtOnceInTheDevProfile(t *testing.T) {
	q := newQueue(t, client(t, start(t, shareConfig())), 1)
	join := kmsg.ShareGroupHeartbeatRequest{GroupID: "new", MemberID: "m", SubscribedTopicNames: []string{"t"}}
	resp, err := join.RequestWith(t.Context(), q.cl)
	q.must(err)
	if resp.Assignment == nil || len(resp.Assignment.TopicPartitions) != 1 {
		t.Errorf("no assignment in %+v", resp)
	}
}
