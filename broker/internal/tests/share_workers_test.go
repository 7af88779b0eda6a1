package tests

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/addon/queue"
	"sluice/internal/broker/share/delivery"
	"sluice/internal/brokertest"
)

// workerSession is a member's share session for all partitions of queue q that one broker leads.
// Like Java and librdkafka, it accepts the jobs of one request with the next.
type workerSession struct {
	*brokertest.Cluster
	leader *kgo.Broker
	next   kmsg.ShareFetchRequest
	ackErr error // of the last request
}

func openWorkerSession(w *brokertest.Cluster, member string, partition int32) *workerSession {
	topics, err := w.Admin.ListTopics(w.Context(), "q")
	w.Must(err)
	leader, topic := topics["q"].Partitions[partition].Leader, kmsg.ShareFetchRequestTopic{TopicID: topics["q"].ID}
	for _, p := range topics["q"].Partitions.Sorted() {
		if p.Leader == leader {
			topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition})
		}
	}
	s := &workerSession{Cluster: w, leader: w.Client().Broker(int(leader))}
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

func TestWorkers_LateAcceptance(t *testing.T) {
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", FIFO: true, Lock: 2 * time.Second})
		slow := openWorkerSession(w, "slow", 0)
		w.Send("q", "k:1", "k:2", "k:3")
		slow.fetch(500)
		w.Pass(3 * time.Second)
		w.Counts("q", "ready=1 blocked=2")
		slow.fetch(500)
		w.Must(slow.ackErr)
		w.Counts("q", "in-flight=1 blocked=1")

		w.Pass(3 * time.Second)
		other := openWorkerSession(w, "other", 0)
		w.Equal(slow.fetch(500), "0") // job 3 must not run beside the other worker's job 2
		w.Contains(slow.ackErr, "INVALID_RECORD_STATE")
		w.Contains(w.Warnings(), "sluice.share.lock.duration.ms")
		other.fetch(0)
		w.Must(other.ackErr)
		w.Counts("q", "ready=1")
	})
}
