package tests

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/addon/queue"
	"sluice/internal/broker/share/delivery"
	"sluice/internal/brokertest"
)

const javaClient = "apache-kafka-java"

// workerSession is a member's share session for all partitions of queue q that one broker leads.
// Like Java and librdkafka, it accepts the jobs of one request with the next.
type workerSession struct {
	*brokertest.Cluster
	leader *kgo.Broker
	next   kmsg.ShareFetchRequest
	ackErr error // of the last request
}

func openWorkerSession(w *brokertest.Cluster, software, member string) *workerSession {
	topics, err := w.Admin.ListTopics(w.Context(), "q")
	w.Must(err)
	leader, topic := topics["q"].Partitions[0].Leader, kmsg.ShareFetchRequestTopic{TopicID: topics["q"].ID}
	for _, p := range topics["q"].Partitions.Sorted() {
		if p.Leader == leader {
			topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p.Partition})
		}
	}
	s := &workerSession{Cluster: w, leader: w.Client(kgo.SoftwareNameAndVersion(software, "1")).Broker(int(leader))}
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
		slow := openWorkerSession(w, javaClient, "slow")
		w.Send("q", "k:1", "k:2", "k:3")
		slow.fetch(500)
		w.Pass(3 * time.Second)
		w.Counts("q", "ready=1 blocked=2")
		slow.fetch(500)
		w.Must(slow.ackErr)
		w.Counts("q", "in-flight=1 blocked=1")

		w.Pass(3 * time.Second)
		other := openWorkerSession(w, javaClient, "other")
		w.Equal(slow.fetch(500), "0") // job 3 must not run beside the other worker's job 2
		w.Contains(slow.ackErr, "INVALID_RECORD_STATE")
		w.Contains(w.Warnings(), "sluice.share.lock.duration.ms")
		other.fetch(0)
		w.Must(other.ackErr)
		w.Counts("q", "ready=1")
	})
}

func TestWorkers_DivideABurst(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 3})
		a, b, c := openWorkerSession(w, javaClient, "a"), openWorkerSession(w, javaClient, "b"), openWorkerSession(w, javaClient, "c")
		burst := func() {
			w.SendTo("q", 1, slices.Repeat([]string{"x"}, 45)...)
			w.Counts("q", "ready=45")
		}
		burst()
		w.Equal(fmt.Sprint(a.fetch(500), b.fetch(500), c.fetch(500)), "15 15 15")
		a.fetch(0)
		w.Pass(time.Second)
		b.fetch(0)
		c.fetch(0)
		burst()
		w.Equal(fmt.Sprint(b.fetch(500), a.fetch(500)), "15 30") // a has proved to be fast
		w.Equal(fmt.Sprint(a.fetch(500), b.fetch(500)), "0 0")
		burst()
		w.Equal(a.fetch(500), "15") // after a pause, the jobs may be of another kind
	})
}

// A worker may run the jobs of one fetch in parallel, and then needs as many as Kafka would give it.
func TestWorkers_GetFullBatches(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 3})
		a, b, c := openWorkerSession(w, javaClient, "a"), openWorkerSession(w, javaClient, "b"), openWorkerSession(w, javaClient, "c")
		eight := slices.Repeat([]string{"x"}, 8)
		for p := range int32(3) {
			w.SendTo("q", p, eight...)
		}
		w.Counts("q", "ready=24")
		w.Equal(fmt.Sprint(a.fetch(500), b.fetch(500), c.fetch(500)), "8 8 8")
		w.Equal(fmt.Sprint(a.fetch(500), b.fetch(500), c.fetch(500)), "0 0 0")
		w.SendTo("q", 0, eight...)
		w.Equal(a.fetch(8), "8")
	})
}

// Each job may take most of a lock's time, so a second one would expire behind it.
func TestWorkers_TakeOneJobEachIfThereIsOneInEachPartition(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 3})
		a, b, c := openWorkerSession(w, javaClient, "a"), openWorkerSession(w, javaClient, "b"), openWorkerSession(w, javaClient, "c")
		for range 2 { // the second time, the others are busy and all seem to be fast
			for p := range int32(3) {
				w.SendTo("q", p, "x")
			}
			w.Equal(fmt.Sprint(a.fetch(500), b.fetch(500), c.fetch(500)), "1 1 1")
		}
	})
}

// After a part of a burst, such a client would fetch more, which waits until that part is finished.
func TestWorkers_ThatFetchAheadGetWhatTheyAskFor(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		a, b := openWorkerSession(w, "kgo", "a"), openWorkerSession(w, "kgo", "b")
		w.SendTo("q", 0, "x", "x", "x", "x")
		w.Counts("q", "ready=4")
		w.Equal(fmt.Sprint(a.fetch(500), b.fetch(500)), "4 0")
	})
}

// heartbeatAs sends the heartbeat with which a member joins queue q, or leaves it at epoch -1.
func heartbeatAs(w *brokertest.Cluster, software, member string, epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	request := kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: []string{"q"}}
	response, err := request.RequestWith(w.Context(), w.Client(kgo.SoftwareNameAndVersion(software, "1")))
	w.Must(err)
	w.Must(kerr.ErrorForCode(response.ErrorCode))
	return response
}

// After a restart or a new assignment, one worker fetches before the others have a session.
func TestWorkers_LeaveJobsToMembersThatDoNotFetchYet(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 3})
		for _, member := range []string{"a", "b", "c"} {
			heartbeatAs(w, javaClient, member, 0)
		}
		w.Restart(1)
		a := openWorkerSession(w, javaClient, "a")
		for p := range int32(3) {
			w.SendTo("q", p, "x", "x", "x", "x")
		}
		w.Counts("q", "ready=12")
		w.Equal(a.fetch(500), "4")

		heartbeatAs(w, javaClient, "b", -1)
		heartbeatAs(w, javaClient, "c", -1)
		w.Pass(time.Second)
		w.Equal(a.fetch(500), "8") // a worker that is alone gets all
	})
}

// In a cluster, a library's worker would lock jobs at one leader while it runs those of another. A client
// that fetches ahead would do so on a single broker too.
func TestWorkers_SharePartitionsOnlyIfTheyCanStartTheJobs(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		software       string
		nodes          int
		wantPartitions string
	}{
		{software: javaClient, nodes: 1, wantPartitions: "3"},
		{software: "confluent-kafka-python", nodes: 1, wantPartitions: "3"},
		{software: "kgo", nodes: 1, wantPartitions: "1"},
		{software: javaClient, nodes: 3, wantPartitions: "1"},
	} {
		brokertest.Run(t, test.nodes, func(w *brokertest.Cluster) {
			w.CreateQueue(queue.Spec{Name: "q", Partitions: 3})
			var assignment *kmsg.ShareGroupHeartbeatResponseAssignment
			for _, member := range []string{"a", "b", "c"} {
				w.Pass(2 * time.Second)
				assignment = heartbeatAs(w, test.software, member, 0).Assignment
			}
			w.Equal(fmt.Sprint(len(assignment.TopicPartitions[0].Partitions)), test.wantPartitions)
		})
	}
}
