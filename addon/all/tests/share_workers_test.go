package tests

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/broker/share/delivery"
	"sluice/client/queue"
)

// workerSession is a member's share session for all partitions of queue q that one broker leads.
// Like Java and librdkafka, it accepts the jobs of one request with the next.
type workerSession struct {
	*brokertest.Cluster
	client *kgo.Client
	leader *kgo.Broker
	next   kmsg.ShareFetchRequest
	ackErr error // of the last request
}

func openWorkerSession(w *brokertest.Cluster, member string) *workerSession {
	topics, err := w.Admin.ListTopics(w.Context(), "q")
	w.Must(err)
	leader, topic := topics["q"].Partitions[0].Leader, kmsg.ShareFetchRequestTopic{TopicID: topics["q"].ID}
	for _, p := range topics["q"].Partitions.Sorted() {
		if p.Leader == leader {
			topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition})
		}
	}
	client := w.Client(kgo.ConnIdleTimeout(15 * time.Minute))
	s := &workerSession{Cluster: w, client: client, leader: client.Broker(int(leader))}
	s.next = kmsg.ShareFetchRequest{GroupID: new("q"), MemberID: &member, MaxWaitMillis: 500, MaxBytes: 1 << 20, Topics: []kmsg.ShareFetchRequestTopic{topic}}
	s.fetch(1)
	return s
}

// fetch returns the number of acquired jobs.
func (s *workerSession) fetch(limit int32) (jobs int64) {
	s.next.MaxRecords = limit
	response, err := s.next.RequestWith(s.Context(), s.leader)
	s.Must(err)
	s.Must(kerr.ErrorForCode(response.ErrorCode))
	s.next.ShareSessionEpoch++
	s.next.Topics[0].Partitions, s.ackErr = nil, nil
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			if p.AcknowledgeErrorCode != 0 {
				s.ackErr = kerr.ErrorForCode(p.AcknowledgeErrorCode)
			}
			answer := kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition}
			for _, r := range p.AcquiredRecords {
				jobs += r.LastOffset - r.FirstOffset + 1
				answer.AcknowledgementBatches = append(answer.AcknowledgementBatches, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
					FirstOffset: r.FirstOffset, LastOffset: r.LastOffset, AcknowledgeTypes: []int8{delivery.Accept},
				})
			}
			s.next.Topics[0].Partitions = append(s.next.Topics[0].Partitions, answer)
		}
	}
	return jobs
}

func TestWorkers_DoctorNamesAConnectionThatClosedWithJobs(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		const finding = "queue-worker-disconnected"
		w.CreateQueue(queue.Spec{Name: "q"})
		idle, orderly, cutOff := openWorkerSession(w, "idle"), openWorkerSession(w, "orderly"), openWorkerSession(w, "cut-off")
		w.Send("q", "job")
		w.Equal(orderly.fetch(1), "1")
		idle.client.Close()
		orderly.next.Topics[0].Partitions = nil
		orderly.next.ShareSessionEpoch = -1
		orderly.fetch(0)
		orderly.client.Close()
		w.Equal(cutOff.fetch(1), "1")
		w.Equal(doctorFinds(w, finding), "false")

		cutOff.client.Close()
		w.Pass(time.Second) // Close does not wait until the broker has noticed it
		w.Counts("q", "ready=1")
		w.Equal(doctorFinds(w, finding), "true")
		w.Logged("connection closed while it had jobs", "member", "cut-off")
		w.Pass(11 * time.Minute)
		w.Equal(doctorFinds(w, finding), "false")
	})
}
