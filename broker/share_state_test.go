package broker_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// As in Kafka, the message of a coordinator failure names the operation.
func TestShareState_NotCoordinatorMessage(t *testing.T) {
	inLab(t, 1, func(l lab) {
		r, err := (&kmsg.ReadShareGroupStateRequest{GroupID: "g", Topics: []kmsg.ReadShareGroupStateRequestTopic{{
			TopicID: [16]byte{1}, Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{}},
		}}}).RequestWith(l.ctx, l.client().SeedBrokers()[0])
		l.ok(err)
		p := r.Topics[0].Partitions[0]
		l.want("error", kerr.ErrorForCode(p.ErrorCode), kerr.NotCoordinator.Error())
		l.want("message", *p.ErrorMessage, "Unable to read share group state: This is not the correct coordinator.")
	})
}
