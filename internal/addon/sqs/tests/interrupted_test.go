package tests

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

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

// createAndDie takes the steps of CreateQueue for a queue with a tag, up to a number of requests.
func createAndDie(w *brokertest.Cluster, name string, requests int32) (finished bool) {
	settings := attribute.Defaults()
	settings.Created = 1
	spec, err := sqs.SpecOf(name, settings, map[string]string{"attempt": "first"})
	w.Must(err)
	var left atomic.Int32
	left.Store(requests)
	kafka := w.Client(kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := w.Network.DialContext(ctx, network, address)
		return dyingConn{conn, &left}, err
	}))
	defer kafka.Close()
	_, err = queue.NewClient(kafka).Create(w.Context(), spec)
	return err == nil
}

// Wherever a node dies during CreateQueue, the queue is either whole or absent, and the SDK's retry
// gives one that delivers.
func TestCreateQueue_SurvivesTheDeathOfItsNode(t *testing.T) {
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("first") // creates the internal topics
		for requests := range int32(100) {
			name := fmt.Sprint("q", requests)
			finished := createAndDie(w, name, requests)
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
