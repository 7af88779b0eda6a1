package broker

import (
	"context"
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
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"sluice/broker/memnet"
	"sluice/internal/broker/testhook/standin"
	"sluice/storage/vfs"
)

// crashing is an in-memory cluster of three nodes that can be killed. It uses Kafka's default timeouts.
type crashing struct {
	t       *testing.T
	network *memnet.Network
	disks   [3]*vfs.Mem
	nodes   [3]*Broker
	log     *zap.Logger
}

func newCrashing(t *testing.T) *crashing {
	c := &crashing{t: t, network: new(memnet.Network), log: zap.NewNop()}
	if testing.Verbose() {
		c.log = zaptest.NewLogger(t, zaptest.Level(zap.InfoLevel))
	}
	var all sync.WaitGroup
	for i := range c.nodes {
		c.disks[i] = vfs.NewMem()
		all.Go(func() { c.start(i) })
	}
	all.Wait()
	return c
}

func (c *crashing) address(i int) string { return fmt.Sprintf("node%d:9092", i+1) }

func (c *crashing) start(i int) {
	var err error
	c.nodes[i], err = Start(standin.With(c.t.Context(), standin.Hooks{Disk: c.disks[i]}), Config{
		Dev: true, ClusterID: "Yk3SZXvOQ8yQr3qcrDKWPA", DataDir: "/data", Network: c.network, Log: c.log.Named(fmt.Sprint(i + 1)),
		Overrides: map[string]string{
			"node.id": fmt.Sprint(i + 1), "listeners": fmt.Sprintf("PLAINTEXT://%s,CONTROLLER://node%d:9093", c.address(i), i+1),
			"controller.quorum.voters": "1@node1:9093,2@node2:9093,3@node3:9093", "controller.listener.names": "CONTROLLER",
			"default.replication.factor": "3", "min.insync.replicas": "2",
		},
	})
	if err != nil {
		c.t.Errorf("node %d: %v", i+1, err)
	}
}

// kill freezes the nodes' disks, so that their later writes are lost. It also silences them, except
// for an active controller.
func (c *crashing) kill(nodes ...int) {
	// A record that is committed between two clones would be on the later disk alone, as if a majority
	// had lost it. That node then rightly refuses to start.
	synctest.Wait()
	for _, i := range nodes {
		c.disks[i] = c.disks[i].CrashClone(vfs.CrashConfig{ProcessOnly: true})
	}
	c.stop(nodes...)
}

func (c *crashing) stop(nodes ...int) {
	atOnce, cancel := context.WithCancel(context.Background())
	cancel()
	var all sync.WaitGroup
	for _, i := range nodes {
		if b := c.nodes[i]; b != nil {
			all.Go(func() { _ = b.Stop(atOnce) })
		}
	}
	all.Wait()
}

// firstAnswer retries a node until it responds, and returns how long that last request waited.
// Earlier connections are refused, or closed immediately while the node checks that its address is
// free.
func (c *crashing) firstAnswer(i int) (time.Duration, error) {
	for range 10_000 { // or a node that has failed would make the test hang
		time.Sleep(time.Millisecond) // of fake time
		began := time.Now()
		err := c.ask(i)
		waited := time.Since(began)
		if hungUp := errors.Is(err, io.EOF) || errors.Is(err, syscall.EPIPE); !errors.Is(err, syscall.ECONNREFUSED) && !(hungUp && waited == 0) {
			return waited, err
		}
	}
	return 0, errors.New("it refuses connections")
}

func (c *crashing) ask(i int) error {
	conn, err := c.network.DialContext(c.t.Context(), "tcp", c.address(i))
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
	synctest.Test(t, func(t *testing.T) {
		c := newCrashing(t)
		defer c.stop(0, 1, 2)
		for i, b := range c.nodes { // a new active controller has no old sessions, so include a node that is only a follower
			time.Sleep(time.Minute)
			if err := b.Stop(t.Context()); err != nil {
				t.Error(err)
			}
			began := time.Now()
			c.start(i)
			if took := time.Since(began); took > time.Second {
				t.Errorf("node %d serves %v after it was started again", i+1, took)
			}
		}
	})
}

// Killed nodes serve within a second of restarting, alone or all together, although their old
// sessions last nine. Until then they refuse connections.
func TestRestart_AfterAKill(t *testing.T) {
	for _, everyone := range []bool{false, true} {
		t.Run(fmt.Sprintf("everyone=%t", everyone), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCrashing(t)
				defer c.stop(0, 1, 2)
				write := func(value string) {
					t.Helper()
					cl, err := kgo.NewClient(kgo.SeedBrokers(c.address(0), c.address(1), c.address(2)), kgo.Dialer(c.network.DialContext), kgo.DefaultProduceTopic("t"),
						kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
					if err != nil {
						t.Fatal(err)
					}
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
				time.Sleep(time.Minute)

				killed := []int{0, 1, 2}
				if !everyone {
					killed = killed[:1]
					if c.nodes[0].slot.Node().Controller().Active() {
						killed[0] = 1
					}
				}
				c.kill(killed...)
				began := time.Now()
				var all sync.WaitGroup
				for _, i := range killed {
					all.Go(func() { c.start(i) })
					all.Go(func() {
						if waited, err := c.firstAnswer(i); err != nil || waited > 10*time.Millisecond {
							t.Errorf("node %d is connected to, and answers after %v, %v", i+1, waited, err)
						}
					})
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
			})
		})
	}
}
