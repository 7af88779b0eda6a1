package tests

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/addon/queue"
	"sluice/internal/addon/sqs"
	"sluice/internal/addon/sqs/attribute"
	"sluice/internal/brokertest"
)

// A dyingConn belongs to a process that dies after a number of requests.
type dyingConn struct {
	net.Conn
	requestsLeft *atomic.Int32
}

func (c dyingConn) Write(request []byte) (int, error) {
	left := c.requestsLeft.Add(-1)
	if left < 0 {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(request)
}

// createThrough takes the steps of another node's CreateQueue, for a queue with a tag.
func createThrough(w *brokertest.Cluster, name string, wrap func(net.Conn) net.Conn) error {
	settings := attribute.Defaults()
	settings.Created = 1
	spec, err := sqs.SpecOf(name, settings, map[string]string{"attempt": "first"})
	w.Must(err)
	spec.Atomic = true
	kafka := w.Client(kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := w.Network.DialContext(ctx, network, address)
		return wrap(conn), err
	}))
	defer kafka.Close()
	_, err = queue.NewClient(kafka).Create(w.Context(), spec)
	return err
}

// Wherever a node dies during CreateQueue, the queue is either whole or absent, and the SDK's retry
// gives one that delivers.
func TestCreateQueue_SurvivesTheDeathOfItsNode(t *testing.T) {
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("first") // creates the internal topics
		for requests := range int32(100) {
			name := fmt.Sprint("q", requests)
			var left atomic.Int32
			left.Store(requests)
			finished := createThrough(w, name, func(conn net.Conn) net.Conn { return dyingConn{conn, &left} }) == nil
			if c.try("GetQueueUrl", "", object{"QueueName": name}).QueueURL != "" {
				c.receive(name, "")
			}
			_, hasGroup, err := queue.NewClient(w.Kafka).Pending(w.Context(), queue.Spec{Name: name, NoDeadLetters: true})
			w.Must(err)

			c.create(name)
			c.send(name, "a")
			c.receive(name, "a")
			if tags := c.do("ListQueueTags", name, nil).Tags; hasGroup != (len(tags) > 0) {
				t.Errorf("%s had a group: %t, and now has the tags %v", name, hasGroup, tags)
			}
			if finished {
				return
			}
		}
		t.Error("no creation has finished")
	})
}

// A slowConn gives the other creator of a queue the time to finish and to use it.
type slowConn struct {
	net.Conn
	beforeCreateTopics func()
}

func (c slowConn) Write(request []byte) (int, error) {
	if kmsg.Key(binary.BigEndian.Uint16(request[4:])) == kmsg.CreateTopics {
		c.beforeCreateTopics()
	}
	return c.Conn.Write(request)
}

func TestCreateQueue_ASlowerNodeLeavesTheQueueAlone(t *testing.T) {
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("first") // creates the internal topics
		overtake := sync.OnceFunc(func() {
			c.create("q")
			c.do("SetQueueAttributes", "q", object{"Attributes": texts{"VisibilityTimeout": "600"}})
			c.send("q", "a")
			c.receive("q", "a")
		})
		err := createThrough(w, "q", func(conn net.Conn) net.Conn { return slowConn{conn, overtake} })
		if !errors.Is(err, queue.ErrExists) {
			t.Errorf("the slower creation: %v", err)
		}
		c.receive("q", "")
		c.Equal(c.attributes("q")["VisibilityTimeout"], "600")
	})
}
