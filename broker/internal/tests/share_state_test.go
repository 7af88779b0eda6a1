package tests

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// As in Kafka, the message of a coordinator failure names the operation.
func TestShareState_NotCoordinatorMessage(t *testing.T) {
	t.Parallel()
	inLab(t, 1, func(l lab) {
		node, topic := l.Connect().SeedBrokers()[0], [16]byte{1}
		wantFailure := func(prefix string, code int16, message *string) {
			l.Helper()
			l.Want(prefix, kerr.ErrorForCode(code), kerr.NotCoordinator.Error())
			l.Want("message", *message, prefix+": This is not the correct coordinator.")
		}

		initialized, err := (&kmsg.InitializeShareGroupStateRequest{GroupID: "g", Topics: []kmsg.InitializeShareGroupStateRequestTopic{{
			TopicID: topic, Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{}},
		}}}).RequestWith(l.Ctx, node)
		l.Must(err)
		i := initialized.Topics[0].Partitions[0]
		wantFailure("Unable to initialize share group state", i.ErrorCode, i.ErrorMessage)

		read, err := (&kmsg.ReadShareGroupStateRequest{GroupID: "g", Topics: []kmsg.ReadShareGroupStateRequestTopic{{
			TopicID: topic, Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{}},
		}}}).RequestWith(l.Ctx, node)
		l.Must(err)
		r := read.Topics[0].Partitions[0]
		wantFailure("Unable to read share group state", r.ErrorCode, r.ErrorMessage)

		written, err := (&kmsg.WriteShareGroupStateRequest{GroupID: "g", Topics: []kmsg.WriteShareGroupStateRequestTopic{{
			TopicID: topic, Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{}},
		}}}).RequestWith(l.Ctx, node)
		l.Must(err)
		w := written.Topics[0].Partitions[0]
		wantFailure("Unable to write share group state", w.ErrorCode, w.ErrorMessage)

		deleted, err := (&kmsg.DeleteShareGroupStateRequest{GroupID: "g", Topics: []kmsg.DeleteShareGroupStateRequestTopic{{
			TopicID: topic, Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{}},
		}}}).RequestWith(l.Ctx, node)
		l.Must(err)
		d := deleted.Topics[0].Partitions[0]
		wantFailure("Unable to delete share group state", d.ErrorCode, d.ErrorMessage)

		summary, err := (&kmsg.ReadShareGroupStateSummaryRequest{GroupID: "g", Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{{
			TopicID: topic, Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{}},
		}}}).RequestWith(l.Ctx, node)
		l.Must(err)
		s := summary.Topics[0].Partitions[0]
		wantFailure("Unable to read share group state summary", s.ErrorCode, s.ErrorMessage)
	})
}
