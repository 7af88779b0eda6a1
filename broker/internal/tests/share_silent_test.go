package tests

// Workers whose client closes its idle connection while they run the jobs of a poll.

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/broker/share/ordertest"
	"sluice/client/queue"
)

// sendRounds gives each key a job of each duration. A job's value is its round and its duration.
func sendRounds(w *brokertest.Cluster, keys int, partitions int32, durations ...time.Duration) {
	for round, duration := range durations {
		jobs := make([][]string, partitions)
		for key := range int32(keys) {
			jobs[key%partitions] = append(jobs[key%partitions], fmt.Sprintf("%d:%d/%d", key, round, duration))
		}
		for partition := range partitions {
			w.SendTo("q", partition, jobs[partition]...)
		}
	}
}

// runDefaultWorkers runs the jobs of sendRounds for seven minutes, with franz-go at its defaults.
func runDefaultWorkers(w *brokertest.Cluster, count int) (history []ordertest.Run) {
	ctx, cancel := context.WithTimeout(w.Context(), 7*time.Minute)
	defer cancel()
	var mu sync.Mutex // guards history
	var workers sync.WaitGroup
	for range count {
		worker := w.Client(kgo.ShareGroup("q"), kgo.ConsumeTopics("q"))
		workers.Go(func() {
			for ctx.Err() == nil {
				for r := range worker.PollFetches(ctx).RecordsAll() { // the next poll accepts them
					run := ordertest.Run{Key: string(r.Key)}
					var duration time.Duration
					if _, err := fmt.Sscanf(string(r.Value), "%d/%d", &run.Job, &duration); err != nil {
						w.Error(err)
					}
					mu.Lock()
					history = append(history, run)
					mu.Unlock()
					time.Sleep(duration)
				}
			}
		})
	}
	workers.Wait()
	return history
}

func TestSilentWorkers_RunEachJobOnceAndInOrder(t *testing.T) {
	t.Parallel()
	const quick = time.Millisecond
	for name, c := range map[string]struct {
		lock      time.Duration
		keys      int
		durations []time.Duration
	}{
		"long jobs":      {10 * time.Minute, 24, []time.Duration{10 * time.Second, quick, 5 * time.Second}},
		"jobs turn slow": {0, 300, []time.Duration{quick, quick, quick, 600 * time.Millisecond, quick}},
	} {
		for _, nodes := range []int32{1, 3} {
			t.Run(fmt.Sprintf("%s/nodes=%d", name, nodes), func(t *testing.T) {
				t.Parallel()
				brokertest.Run(t, int(nodes), func(w *brokertest.Cluster) {
					w.CreateQueue(queue.Spec{Name: "q", FIFO: true, Lock: c.lock, Partitions: nodes})
					sendRounds(w, c.keys, nodes, c.durations...)
					history := runDefaultWorkers(w, 2)
					w.Must(ordertest.CheckOnceInOrder(history))
					w.Equal(len(history), fmt.Sprint(c.keys*len(c.durations)))
					w.Counts("q", "")
				})
			})
		}
	}
}

// killable is a worker whose connections a test can close, as the end of its process does.
type killable struct {
	*kgo.Client

	mu     sync.Mutex
	conns  []net.Conn
	killed bool
}

// newBusyWorker returns a worker that has polled a job and fetched another ahead, and so is silent.
func newBusyWorker(w *brokertest.Cluster, group string) (*killable, *kgo.Record) {
	k := &killable{}
	k.Client = w.Worker(group, "q", kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := w.Network.DialContext(ctx, network, address)
		k.mu.Lock()
		defer k.mu.Unlock()
		switch {
		case err != nil:
			return nil, err
		case k.killed:
			conn.Close()
		}
		k.conns = append(k.conns, conn)
		return conn, nil
	}))
	w.Pass(15 * time.Second)
	w.Send("q", "running")
	running := k.PollFetches(w.Context()).Records()[0]
	w.Send("q", "ahead")
	return k, running
}

func (k *killable) kill() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.killed = true
	for _, conn := range k.conns {
		conn.Close()
	}
}

func TestSilentWorkers_LoseTheirJobsSoonAfterAKill(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ silence, release time.Duration }{
		"in a short job":                  {5 * time.Second, 0},
		"before the connection is closed": {20 * time.Second, 10 * time.Second},
		"after the connection is closed":  {2 * time.Minute, 10 * time.Second},
	} {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s/nodes=%d", name, nodes), func(t *testing.T) {
				t.Parallel()
				brokertest.Run(t, nodes, func(w *brokertest.Cluster) {
					w.CreateQueue(queue.Spec{Name: "q", Lock: time.Hour})
					worker, _ := newBusyWorker(w, "q")
					w.Pass(c.silence)
					w.Counts("q", "in-flight=2")
					worker.kill()
					w.Pass(c.release)
					w.Counts("q", "ready=2")
					w.Logged("connection closed while it had jobs", "group", "q")
				})
			})
		}
	}
}

func TestSilentWorkers_CanAcceptLate(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		worker, running := newBusyWorker(w, "q")
		w.Pass(2 * time.Minute)
		w.Counts("q", "ready=2")
		running.Ack(kgo.AckAccept)
		w.Must(worker.FlushAcks(w.Context()))
		w.Counts("q", "ready=1")
	})
}

func TestSilentWorkers_OfAPlainShareGroupLoseTheirRecordsAsOnKafka(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("q", 1)
		w.Set(kmsg.ConfigResourceTypeGroupConfig, "plain", "share.record.lock.duration.ms", "60000")
		newBusyWorker(w, "plain")
		other := w.Worker("plain", "q")
		w.Pass(50 * time.Second) // the client closes the connection within a minute of its own start
		w.Take(other, "running ahead", kgo.AckAccept)
	})
}

// The innocent case of a long silence is a fetch that waits for jobs.
func TestSilentWorkers_AWaitingFetchEndsWithItsConnection(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Lock: time.Hour})
		worker := openWorkerSession(w, "m")
		worker.keepHeartbeating()
		worker.next.MaxWaitMillis = 60_000
		go func() { _, _ = worker.next.RequestWith(w.Context(), worker.leader) }() // the close fails it
		w.Pass(20 * time.Second)
		worker.client.Close()
		w.Quiesce()
		w.Send("q", "job")
		w.Counts("q", "ready=1")
	})
}

// keepHeartbeating makes the member a live one, on a connection of its own, until the test ends.
func (s *workerSession) keepHeartbeating() {
	client, join := s.Client(), kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: *s.next.MemberID, SubscribedTopicNames: []string{"q"}}
	go func() {
		for {
			_, _ = join.RequestWith(s.Context(), client) // a member that is not alive fails the test
			select {
			case <-s.Context().Done():
				return
			case <-time.After(time.Second):
			}
		}
	}()
}

// reconnect returns the session's previous client, which stays open.
func (s *workerSession) reconnect() *kgo.Client {
	previous := s.client
	topics, err := s.Admin.ListTopics(s.Context(), "q")
	s.Must(err)
	s.client = s.Client(kgo.ConnIdleTimeout(15 * time.Minute))
	s.leader = s.client.Broker(int(topics["q"].Partitions[0].Leader))
	return previous
}

func TestSilentWorkers_OnANewConnection(t *testing.T) {
	t.Parallel()
	for name, then := range map[string]func(s *workerSession){
		"the request overtakes the close": func(s *workerSession) {
			previous := s.reconnect()
			s.next.Topics[0].Partitions = nil
			s.fetch(0)
			previous.Close()
			s.Pass(time.Minute)
			s.Counts("q", "in-flight=1")
		},
		"a session with locks waits as long as they last": func(s *workerSession) {
			s.reconnect().Close()
			s.Pass(20 * time.Minute)
			s.fetch(0)
			s.Must(s.ackErr)
			s.Counts("q", "")
		},
		"the session ends with that one": func(s *workerSession) {
			s.reconnect().Close()
			s.Pass(time.Minute)
			s.next.Topics[0].Partitions = nil
			s.fetch(0)
			s.client.Close()
			s.Quiesce()
			s.Counts("q", "ready=1")
		},
		"a new session has none of the locks": func(s *workerSession) {
			s.reconnect().Close()
			s.Pass(time.Minute)
			s.next.Topics[0].Partitions = nil
			s.next.ShareSessionEpoch = 0
			s.fetch(0)
			s.Counts("q", "ready=1")
		},
		"a session without locks does not wait for ever": func(s *workerSession) {
			s.fetch(0)
			s.Pass(time.Minute)
			s.reconnect().Close()
			s.Pass(10 * time.Minute)
			s.Equal(s.isOpen(), "false")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				w.CreateQueue(queue.Spec{Name: "q", Lock: time.Hour})
				s := openWorkerSession(w, "m")
				s.keepHeartbeating()
				w.Send("q", "job")
				w.Equal(s.fetch(1), "1")
				w.Pass(30 * time.Second)
				then(s)
			})
		})
	}
}
