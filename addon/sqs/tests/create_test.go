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

	"sluice/addon/sqs"
	"sluice/addon/sqs/attribute"
	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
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

func watchedClient(w *brokertest.Cluster, before func(kmsg.Key) error) *kgo.Client {
	return w.Client(kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := w.Network.DialContext(ctx, network, address)
		return watchedConn{conn, before}, err
	}))
}

// createThrough takes the steps of another node's CreateQueue, for a queue with a tag.
func createThrough(w *brokertest.Cluster, name string, before func(kmsg.Key) error) error {
	settings := attribute.Defaults()
	settings.Created = 1
	spec, err := sqs.SpecOf(name, settings, map[string]string{"attempt": "first"})
	w.Must(err)
	spec.KeepDefined = true
	kafka := watchedClient(w, before)
	defer kafka.Close()
	_, err = queue.NewClient(kafka).Create(w.Context(), spec)
	return err
}

// Wherever a node dies during CreateQueue, the queue is either whole or absent, and the SDK's retry
// gives one that delivers.
func TestCreateQueue_SurvivesTheDeathOfItsNode(t *testing.T) {
	t.Parallel()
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
			existed := c.try("GetQueueUrl", "", object{"QueueName": name}).QueueURL != ""
			if existed {
				c.receive(name, "")
			}

			c.create(name)
			c.send(name, "a")
			c.receive(name, "a")
			if tags := c.do("ListQueueTags", name, nil).Tags; existed != (len(tags) > 0) {
				t.Errorf("%s existed: %t, and now has the tags %v", name, existed, tags)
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
	t.Parallel()
	for _, readErr := range []error{nil, net.ErrClosed} {
		runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
			c.create("first") // creates the internal topics
			var overtaken atomic.Bool
			err := createThrough(w, "q", func(key kmsg.Key) error {
				if key == kmsg.DescribeConfigs && overtaken.Load() {
					return readErr
				}
				if key == kmsg.CreateTopics && !overtaken.Load() {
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

// The creator's own start comes after a worker has started the queue, and must not reset it.
func TestCreateQueue_ASecondStartChangesNothing(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("first") // creates the internal topics
		w.Must(createThrough(w, "q", func(key kmsg.Key) error {
			if key == kmsg.AlterShareGroupOffsets {
				c.do("DeleteMessage", "q", object{"ReceiptHandle": sendAndReceive(c, "q", "a")})
			}
			return nil
		}))
		c.Equal(c.counts("q"), "0 0 0")
	})
}

// pausedAt returns a client that calls act before its first request with a key.
func pausedAt(w *brokertest.Cluster, key kmsg.Key, act func()) *queue.Client {
	act = sync.OnceFunc(act)
	return queue.NewClient(watchedClient(w, func(next kmsg.Key) error {
		if next == key {
			act()
		}
		return nil
	}))
}

func TestCreate_AtTheEndSkipsOnlyTheEarlierRecords(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		w.CreateTopic("q", 1)
		w.Send("q", "earlier")
		creator := pausedAt(w, kmsg.AlterShareGroupOffsets, func() {
			c.send("q", "later")
			w.Must(w.Queues.TryStart(w.Context(), "q"))
			w.Counts("q", "ready=2")
		})
		fromSQS := map[string]string{queuewire.SQSAttributes: `{"created":1,"maxBytes":1024}`}
		w.Must(creator.Create(w.Context(), queue.Spec{Name: "q", Topic: "q", Configs: fromSQS}))
		c.receive("q", "later")
	})
}

func TestCreate_GivesWayToAFasterCreatorButNotToAProducer(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		w.Must(pausedAt(w, kmsg.CreateTopics, func() { w.CreateTopic("q", 1) }).Create(w.Context(), queue.Spec{Name: "q"}))
		sendAndReceive(c, "q", "a")

		slower := pausedAt(w, kmsg.CreateTopics, func() {
			c.create("won")
			w.Must(w.Queues.DeleteProgress(w.Context(), "won")) // as if it had yet to be started
		})
		_, err := slower.Create(w.Context(), queue.Spec{Name: "won"})
		w.Contains(err, queue.ErrExists.Error())
	})
}

func TestStart_RefusesADeletedTopicOrQueue(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q")
		w.Must(w.Queues.DeleteProgress(w.Context(), "q"))
		w.Contains(pausedAt(w, kmsg.AlterShareGroupOffsets, func() { replaceTopic(w, "q") }).TryStart(w.Context(), "q"), "UNKNOWN_TOPIC_ID")
		w.Equal(pausedAt(w, kmsg.AlterShareGroupOffsets, func() { c.do("DeleteQueue", "q", nil) }).TryStart(w.Context(), "q"), "no such queue: q")
	})
}

func TestDelete_OfADeadLetterQueueKeepsTheMessagesOfItsNamesake(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("q", "RedrivePolicy", redriveTo("dead", 1))
		c.send("dead", "old")
		slow := pausedAt(w, kmsg.DeleteGroups, func() {
			c.create("dead")
			c.send("dead", "new")
		})
		w.Must(slow.Delete(w.Context(), "dead"))
		c.Equal(c.counts("dead"), "1 0 0")
		c.receive("dead", "new")
	})
}

func TestDelete_ReportsTheGroupOfALateWorker(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		join := kmsg.ShareGroupHeartbeatRequest{GroupID: "q", MemberID: "late", SubscribedTopicNames: []string{"q"}}
		_, err := pausedAt(w, kmsg.DeleteTopics, func() { w.Must(join.RequestWith(w.Context(), w.Kafka)) }).Delete(w.Context(), "q")
		w.Contains(err, queue.ErrLeftBehind.Error()+": cannot delete group q")
		w.Equal(fmt.Sprint(w.Queues.List(w.Context())), "[] <nil>")
	})
}

// Without a topic to create, only the condition on the configs decides between two creators.
func TestCreateQueue_OnAnExistingTopicHasOneWinner(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		w.CreateTopic("q", 1)
		slower := pausedAt(w, kmsg.IncrementalAlterConfigs, func() { c.create("q", "VisibilityTimeout", "77") })
		_, err := slower.Create(w.Context(), queue.Spec{Name: "q", NoDeadLetters: true})
		w.Contains(err, queue.ErrExists.Error())
		c.Equal(c.attributes("q")["VisibilityTimeout"], "77")
	})
}
