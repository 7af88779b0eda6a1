package tests

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/addon/queue"
	"sluice/internal/addon/sqs"
	"sluice/internal/addon/sqs/attribute"
	"sluice/internal/brokertest"
)

// A watchedConn lets a test act before each request.
type watchedConn struct {
	net.Conn
	before func(kmsg.Key) error
}

func (c watchedConn) Write(request []byte) (int, error) {
	if err := c.before(kmsg.Key(binary.BigEndian.Uint16(request[4:]))); err != nil {
		return 0, err
	}
	return c.Conn.Write(request)
}

// createThrough takes the steps of another node's CreateQueue, for a queue with a tag.
func createThrough(w *brokertest.Cluster, name string, before func(kmsg.Key) error) error {
	settings := attribute.Defaults()
	settings.Created = 1
	spec, err := sqs.SpecOf(name, settings, map[string]string{"attempt": "first"})
	w.Must(err)
	spec.Atomic = true
	kafka := w.Client(kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := w.Network.DialContext(ctx, network, address)
		return watchedConn{conn, before}, err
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
			var sent atomic.Int32
			die := func(kmsg.Key) error {
				count := sent.Add(1)
				if count > requests {
					return net.ErrClosed
				}
				return nil
			}
			finished := createThrough(w, name, die) == nil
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

// The slower creator may also fail to read the topic's configs, as on a broker that lacks the topic.
func TestCreateQueue_ASlowerNodeLeavesTheQueueAlone(t *testing.T) {
	for _, readErr := range []error{nil, net.ErrClosed} {
		runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
			c.create("first") // creates the internal topics
			var overtaken atomic.Bool
			err := createThrough(w, "q", func(key kmsg.Key) error {
				if key == kmsg.DescribeConfigs && overtaken.Load() {
					return readErr
				}
				if key == kmsg.CreateTopics {
					c.create("q")
					c.do("SetQueueAttributes", "q", object{"Attributes": texts{"VisibilityTimeout": "600"}})
					c.send("q", "a")
					c.receive("q", "a")
					overtaken.Store(true)
				}
				return nil
			})
			if readErr == nil && !errors.Is(err, queue.ErrExists) {
				t.Errorf("the slower creation: %v", err)
			}
			c.receive("q", "")
			c.Equal(c.attributes("q")["VisibilityTimeout"], "600")
		})
	}
}

// Another node's failed CreateQueue or late DeleteQueue can remove the configs during a creation.
func TestCreateQueue_EndsWithAllItsConfigs(t *testing.T) {
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		w.Must(createThrough(w, "q", func(key kmsg.Key) error {
			if key != kmsg.CreateTopics {
				return nil
			}
			_, err := w.Queues.Delete(w.Context(), "q")
			return err
		}))
		w.Converge()
		c.Equal(c.do("ListQueueTags", "q", nil).Tags, "map[attempt:first]")
	})
}
