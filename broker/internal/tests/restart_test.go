package tests

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
)

// startThreeNodes starts a cluster that can crash, with Kafka's default timeouts.
func startThreeNodes(t *testing.T) *brokertest.Separate {
	c := brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3)
	c.Configure(map[string]string{
		"default.replication.factor": "3", "min.insync.replicas": "2",
		"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3", "share.coordinator.state.topic.num.partitions": "3",
	})
	c.StartNodes()
	return c
}

// firstAnswer retries a node until it responds, and returns how long that last request waited.
// Earlier connections are refused, or closed immediately while the node checks that its address is
// free.
func firstAnswer(c *brokertest.Separate, id int32) (time.Duration, error) {
	for range 10_000 { // or a node that has failed would make the test hang
		time.Sleep(time.Millisecond) // of fake time
		began := time.Now()
		err := askVersions(c, id)
		waited := time.Since(began)
		if hungUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.EPIPE); !errors.Is(err, syscall.ECONNREFUSED) && !(hungUp && waited == 0) {
			return waited, err
		}
	}
	return 0, errors.New("it refuses connections")
}

func askVersions(c *brokertest.Separate, id int32) error {
	conn, err := c.Network.DialContext(c.Context(), "tcp", brokertest.BrokerAddress(id))
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1)); err != nil {
		return err
	}
	_, err = io.ReadFull(conn, make([]byte, 4))
	return err
}

// A node that completed a controlled shutdown can register again immediately.
func TestRestart_AfterControlledShutdown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startThreeNodes(t)
		for _, id := range c.IDs() { // a new active controller has no old sessions, so include a node that is only a follower
			time.Sleep(time.Minute)
			c.StopNode(id)
			began := time.Now()
			c.Must(c.TryStartNodes(id))
			if took := time.Since(began); took > time.Second {
				t.Errorf("node %d serves %v after it was started again", id, took)
			}
		}
	})
}

// Killed nodes serve within a second of restarting, alone or all together, although their old
// sessions last nine. Until then they refuse connections.
func TestRestart_AfterAKill(t *testing.T) {
	t.Parallel()
	for _, everyone := range []bool{false, true} {
		t.Run(fmt.Sprintf("everyone=%t", everyone), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startThreeNodes(t)
				write := func(value string) {
					t.Helper()
					cl := c.Client(kgo.DefaultProduceTopic("t"),
						kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
					defer cl.Close()
					if value == "first" {
						if r, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 3, nil, "t"); err != nil || r.Err != nil {
							t.Fatal(err, r.Err)
						}
					}
					if err := cl.ProduceSync(t.Context(), &kgo.Record{Value: []byte(value)}).FirstErr(); err != nil {
						t.Fatal(err)
					}
				}
				write("first")
				work := c.BeginWork()
				time.Sleep(time.Minute)

				killed := c.IDs()
				if !everyone {
					killed = killed[:1]
					if c.Internals(1).Controller().Active() {
						killed[0] = 2
					}
				}
				c.Crash(killed...)
				began := time.Now()
				var all sync.WaitGroup
				for _, id := range killed {
					all.Go(func() {
						if waited, err := firstAnswer(c, id); err != nil || waited > 10*time.Millisecond {
							t.Errorf("node %d is connected to, and answers after %v, %v", id, waited, err)
						}
					})
				}
				if err := c.TryStartNodes(killed...); err != nil {
					t.Error(err)
				}
				all.Wait()
				if t.Failed() { // the write could wait forever
					return
				}
				serving := time.Since(began)
				write("second")
				if took := time.Since(began); took > time.Second {
					t.Errorf("a write succeeds %v after the start; the nodes serve after %v", took, serving)
				}
				c.Audit(work)
			})
		})
	}
}
