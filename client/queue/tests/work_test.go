package tests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/client/queue"
	"sluice/client/queue/jobtext"
)

// crew is a call of Work on queue q. A job named bad is rejected, and one named flaky fails once.
type crew struct {
	kafka   *kgo.Client
	stop    context.CancelFunc
	started chan string // the value of each job that starts
	result  chan error

	mu   sync.Mutex
	done []string // VALUE/DELIVERY, with ! if the lock was lost
}

func startCrew(w *brokertest.Cluster, o queue.WorkOptions, jobTime time.Duration) *crew {
	ctx, stop := context.WithCancel(w.Context())
	c := &crew{kafka: w.Client(), stop: stop, started: make(chan string, 100), result: make(chan error, 1)}
	o.Handle = func(job queue.Job) (queue.Outcome, error) {
		c.started <- string(job.Value)
		time.Sleep(jobTime) // the bubble's time
		switch value := string(job.Value); {
		case value == "bad":
			return queue.Outcome{Verdict: queue.Reject}, nil
		case value == "flaky" && job.Delivery == 1:
			return queue.Outcome{Verdict: queue.Retry}, nil
		}
		return queue.Outcome{Verdict: queue.Accept}, nil
	}
	o.Done = func(job queue.Job, _ queue.Outcome, err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		line := fmt.Sprintf("%s/%d", job.Value, job.Delivery)
		if errors.Is(err, queue.ErrLockLost) {
			line += "!"
		}
		c.done = append(c.done, line)
	}
	o.Warn = func(err error) { w.Log(err) }
	go func() { c.result <- queue.NewClient(c.kafka).Work(ctx, "q", o) }()
	return c
}

// wait returns the sorted jobs once Work has returned.
func (c *crew) wait(w *brokertest.Cluster) []string {
	w.Helper()
	select {
	case err := <-c.result:
		w.Must(err)
	case <-time.After(5 * time.Minute):
		c.stop()
		w.Errorf("Work did not end by itself: %v", <-c.result)
	}
	slices.Sort(c.done)
	return c.done
}

func TestWork_VerdictsOnACluster(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 6, Backoff: time.Second})
		w.Send("q", "1:a", "2:b", "3:bad", "4:flaky")
		producer := w.Client(kgo.TransactionalID("x"))
		for _, job := range []string{"5:aborted", "5:committed"} {
			w.Must(producer.BeginTransaction())
			w.Must(producer.ProduceSync(w.Context(), jobtext.Records("q", job)...).FirstErr())
			w.Must(producer.EndTransaction(w.Context(), job == "5:committed"))
		}
		w.Equal(startCrew(w, queue.WorkOptions{Concurrency: 2, Max: 6}, time.Second).wait(w), "[a/1 b/1 bad/1 committed/1 flaky/1 flaky/2]")
		w.Pass(time.Second)
		w.Equal(w.Counts("q", "dead=1").Consumers, "0")
	})
}

func TestWork_HoldsOnlyWhatItRunsAndFinishesThatOnAStop(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 3}, "sluice.share.lock.duration.ms=2000")
		w.Send("q", "k:a", "k:b", "k:c", "k:d", "k:e")
		c := startCrew(w, queue.WorkOptions{Concurrency: 3}, 90*time.Second)
		<-c.started
		w.Pass(10 * time.Second)
		w.Counts("q", "ready=2 in-flight=3")
		c.stop() // the jobs outlast both their locks and the member's session timeout
		w.Equal(c.wait(w), "[a/1 b/1 c/1]")
		w.Counts("q", "ready=2")
	})
}

// The bubble's time passes only in waits and in jobs, so the counts are exact.
func TestWork_IdleLeadersDoNotHoldUpABacklog(t *testing.T) {
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 3})
		w.SendTo("q", 0, slices.Repeat([]string{"a"}, 40)...)
		c := startCrew(w, queue.WorkOptions{Max: 41}, 10*time.Millisecond)
		<-c.started
		w.Pass(95 * time.Millisecond)
		w.Equal(len(c.started), "9")
		w.SendTo("q", 1, "b")
		w.Equal(len(c.wait(w)), "41")
		for range 39 {
			<-c.started
		}
		w.Equal(<-c.started, "a") // b has not waited for the whole backlog
	})
}

// Each request waits for a sync, so one for each job would limit the rate whatever the concurrency.
func TestWork_SendsWaitingVerdictsTogether(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 2})
		w.SendTo("q", 0, slices.Repeat([]string{"a"}, 20)...)
		w.SendTo("q", 1, slices.Repeat([]string{"a"}, 20)...)
		controls := w.Nodes[0].Controls()
		_, err := controls.AddFault(broker.Fault{API: "ShareAcknowledge", DelayMs: 15})
		w.Must(err)
		w.Equal(slices.Compact(startCrew(w, queue.WorkOptions{Concurrency: 40, Max: 40}, time.Second).wait(w)), "[a/1]")
		if requests := controls.Faults()[0].Hits; requests > 5 {
			w.Errorf("%d requests for 40 jobs", requests)
		}
	})
}

func TestWork_OneRefusedVerdictLosesNoOther(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 1})
		w.SendTo("q", 0, slices.Repeat([]string{"a"}, 20)...)
		_, err := w.Nodes[0].Controls().AddFault(broker.Fault{API: "ShareAcknowledge", Error: "INVALID_RECORD_STATE", Count: 2})
		w.Must(err)
		done := startCrew(w, queue.WorkOptions{Concurrency: 20, Max: 20}, time.Second).wait(w)
		w.Equal(slices.Compact(done[:18]), "[a/1]") // each refusal costs one job at most
	})
}

func TestWork_WorkersShareOnePartition(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 3})
		var crews []*crew
		for range 3 {
			crews = append(crews, startCrew(w, queue.WorkOptions{}, 2*time.Second))
		}
		w.Pass(3 * time.Second)
		w.SendTo("q", 0, "a", "a", "a")
		w.Pass(time.Second)
		for _, c := range crews {
			c.stop()
		}
		for _, c := range crews {
			w.Equal(c.wait(w), "[a/1]")
		}
	})
}

func TestWork_LeaderChangeDuringAJob(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"move", "stop"} {
		t.Run(fault, func(t *testing.T) {
			brokertest.Run(t, 3, func(w *brokertest.Cluster) {
				w.CreateQueue(queue.Spec{Name: "q", Partitions: 1, Replicas: 3})
				w.Send("q", "a", "b")
				topics, err := w.Admin.ListTopics(w.Context(), "q")
				w.Must(err)
				leader := topics["q"].Partitions[0].Leader
				c := startCrew(w, queue.WorkOptions{Max: 3}, 10*time.Second)
				<-c.started
				if fault == "move" {
					w.Must(w.Controls.MoveLeader(w.Context(), "q", 0, leader%3+1))
				} else {
					w.Must(w.Controls.StopNode(w.Context(), leader))
				}
				done := c.wait(w)
				// Whether the interrupted delivery counts depends on what the old leader had saved.
				if got := fmt.Sprint(done); got != "[a/1 a/1! b/1]" && got != "[a/1! a/2 b/1]" {
					w.Errorf("got %s", got)
				}
				// franz-go asks any broker that it knows for the coordinator, and does not try another.
				fresh := w.Client()
				w.Must(fresh.UpdateSeedBrokers(w.Addresses()[leader%3]))
				w.Queues = queue.NewClient(fresh)
				w.Counts("q", "")
			})
		})
	}
}

func TestWork_AFailedHandlerStopsItAndKeepsTheJobs(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		broken := errors.New("broken")
		options := queue.WorkOptions{Handle: func(queue.Job) (queue.Outcome, error) { return queue.Outcome{}, broken }}
		wantError(w, queue.ErrNotFound)(nil, w.Queues.Work(w.Context(), "q", options))
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Send("q", "a", "b")
		wantError(w, broken)(nil, w.Queues.Work(w.Context(), "q", options))
		w.Equal(startCrew(w, queue.WorkOptions{Max: 2}, 0).wait(w), "[a/2 b/1]")
	})
}

func TestWork_NeedsOnlyRead(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		// A resource without ACLs allows everything, so the first grant takes all other rights away.
		allow := func(on *kadm.ACLBuilder, operation kadm.ACLOperation) {
			results, err := w.Admin.CreateACLs(w.Context(), on.Allow("User:ANONYMOUS").ResourcePatternType(kadm.ACLPatternLiteral).Operations(operation))
			w.Must(err)
			w.Must(results[0].Err)
		}
		refused := func(want error) {
			w.Helper()
			wantError(w, want)(nil, <-startCrew(w, queue.WorkOptions{}, 0).result)
		}
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Send("q", "a", "bad")
		allow(kadm.NewACLs().Topics("q", "dlq.q"), kadm.OpAlterConfigs)
		allow(kadm.NewACLs().Groups("q"), kadm.OpDescribe)
		allow(kadm.NewACLs().Clusters(), kadm.OpAlter)
		refused(kerr.TopicAuthorizationFailed)
		allow(kadm.NewACLs().Topics("q"), kadm.OpDescribe)
		refused(kerr.GroupAuthorizationFailed)
		allow(kadm.NewACLs().Groups("q"), kadm.OpRead)
		refused(kerr.TopicAuthorizationFailed)
		allow(kadm.NewACLs().Topics("q"), kadm.OpRead)
		w.Equal(startCrew(w, queue.WorkOptions{Max: 2}, time.Minute).wait(w), "[a/1 bad/1]")
	}, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
}
