package pipeline

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Kafka broker forwards to the same controller until the envelope has NOT_CONTROLLER.
func TestEnvelope_FollowerRedirectsDescribeQuorum(t *testing.T) {
	for inner, want := range map[int16]int16{0: 0, kerr.NotLeaderForPartition.Code: kerr.NotController.Code} {
		c := &Context{Key: kmsg.DescribeQuorum.Int16()}
		reply := c.seal(Respond(&kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{{
			Partitions: []kmsg.DescribeQuorumResponseTopicPartition{{ErrorCode: inner}},
		}}}))
		if got := reply.response.(*kmsg.EnvelopeResponse).ErrorCode; got != want {
			t.Errorf("partition error %d: envelope error %d, want %d", inner, got, want)
		}
	}
}
