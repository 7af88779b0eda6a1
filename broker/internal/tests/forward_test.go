package tests

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// A client that gives up on an isolated broker repeats its request elsewhere, so that broker must
// drop it. A client that waits, or that exits without waiting for the response, still gets its way.
func TestForward_EndsWhenTheClientHasGivenUp(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		waits, outage  time.Duration
		topicIsDeleted bool
	}{
		"gives up":             {5 * time.Second, 6 * time.Second, false},
		"waits":                {time.Minute, 6 * time.Second, true},
		"sends and then exits": {time.Millisecond, 100 * time.Millisecond, true},
	} {
		for node := range int32(3) { // One of them is the active controller.
			synctest.Test(t, func(t *testing.T) {
				w := brokertest.Start(t, 3, broker.Config{})
				_, err := kadm.NewClient(w.Kafka).CreateTopic(t.Context(), 1, 3, nil, "t")
				w.Must(err)
				conn, err := w.Network.DialContext(t.Context(), "tcp", w.Nodes[node].Address())
				w.Must(err)
				w.Must(w.Controls.IsolateNode(t.Context(), node+1))
				request := &kmsg.DeleteTopicsRequest{Version: 1, TopicNames: []string{"t"}, TimeoutMillis: 30_000}
				_, err = conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, request, 1))
				w.Must(err)
				time.AfterFunc(test.waits, func() { _ = conn.Close() })
				time.Sleep(test.outage)
				w.Must(w.Controls.HealNode(t.Context(), node+1))
				time.Sleep(time.Minute)

				topics, err := kadm.NewClient(w.Client()).ListTopics(t.Context())
				w.Must(err)
				if topics.Has("t") == test.topicIsDeleted {
					t.Errorf("a client of node %d %s: the topics are %v", node+1, name, topics.Names())
				}
			})
		}
	}
}

// The manual recommends deleting by topic ID, because a request can take effect twice.
func TestForward_RepeatedDeletionByIDSparesANewerTopic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := brokertest.Start(t, 3, broker.Config{})
		admin := kadm.NewClient(w.Kafka)
		deleteByID := func(id kadm.TopicID) error {
			request := kmsg.NewPtrDeleteTopicsRequest()
			request.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}
			response, err := request.RequestWith(t.Context(), w.Kafka)
			w.Must(err)
			return kerr.ErrorForCode(response.Topics[0].ErrorCode)
		}
		older, err := admin.CreateTopic(t.Context(), 1, 3, nil, "t")
		w.Must(err)
		w.Must(deleteByID(older.ID))
		newer, err := admin.CreateTopic(t.Context(), 1, 3, nil, "t")
		w.Must(err)

		if err := deleteByID(older.ID); !errors.Is(err, kerr.UnknownTopicID) {
			t.Errorf("the repeated deletion: %v", err)
		}
		if err := deleteByID(newer.ID); err != nil {
			t.Errorf("the newer topic is gone: %v", err)
		}
	})
}
