package controller

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// A node takes part in the quorum while a subscriber's first call recovers its logs.
func TestSubscribe_WhileANodeRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		static := []int32{1, 2, 3}
		for _, id := range static {
			w.add(id, static, nil)
		}
		leader := w.active()
		registerOn(t, leader)
		recovered := make(chan struct{})
		defer close(recovered)
		for _, n := range w.nodes {
			go n.Subscribe(func(*metadata.Delta) { <-recovered })
		}
		synctest.Wait()
		leader.stop()
		<-time.After(time.Minute)
		if err := w.create(w.active(), "a"); err != nil {
			t.Fatal(err)
		}
		w.settled("a")
	})
}

// A slow subscriber delays only the clients that wait for it, and misses no change however large
// its backlog.
func TestSubscribe_SlowStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys := vfs.NewMem()
		format(t, fsys)
		c, stop := start(t, options(t, fsys))
		defer stop()
		register(t, c, 1)
		var last *metadata.Image
		created, steps, slow := "", 0, make(chan struct{})
		c.Subscribe(func(d *metadata.Delta) {
			if last != nil && d.Prev != last {
				t.Errorf("a step from offset %d after one to offset %d", d.Prev.Offset(), last.Offset())
			}
			last = d.Next
			for _, topic := range d.TopicsCreated {
				created += topic.Name + " "
				<-slow
			}
			steps++
		})
		answered := make(chan error, 2)
		for _, name := range []string{"first", "second"} {
			go func() { answered <- create(c, name, 1) }()
			synctest.Wait()
		}
		broker, _ := c.Image().Broker(1)
		for range 2 * maxSteps {
			req := kmsg.NewPtrAllocateProducerIDsRequest()
			req.BrokerID, req.BrokerEpoch = 1, int64(broker.Epoch)
			if _, err := c.Do(context.Background(), metadata.AllocateProducerIDs(req)); err != nil {
				t.Fatal(err)
			}
		}
		if len(answered) > 0 || created != "first " {
			t.Errorf("%d answers to clients while the subscriber is at %q", len(answered), created)
		}
		close(slow)
		for range 2 {
			if err := <-answered; err != nil {
				t.Error(err)
			}
		}
		synctest.Wait()
		if want := fmt.Sprint("first second ", c.Image().Offset()); fmt.Sprint(created, last.Offset()) != want {
			t.Errorf("%s%d, want %s", created, last.Offset(), want)
		}
		if steps > maxSteps+10 {
			t.Errorf("%d steps, want many of them as one", steps)
		}
	})
}
