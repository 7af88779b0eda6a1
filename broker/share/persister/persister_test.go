package persister

import (
	"context"
	"errors"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/coordinator/sharestate"
	"sluice/internal/clock"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// coordinator is broker 7. It answers reads with a sequence of errors and repeats the last one.
type coordinator struct {
	script []*kerr.Error
	calls  int
}

func (c *coordinator) Request(_ context.Context, to metadata.BrokerID, _ kmsg.Request) (kmsg.Response, error) {
	c.calls++
	p := kmsg.ReadShareGroupStateResponseTopicPartition{StateEpoch: 1, StartOffset: 2, StateBatches: []kmsg.ReadShareGroupStateResponseTopicPartitionStateBatch{
		{FirstOffset: 3, LastOffset: 5, DeliveryState: 4, DeliveryCount: 6},
	}}
	if err := c.script[min(c.calls, len(c.script))-1]; to != 7 || err == kerr.NetworkException {
		return nil, errors.New("unreachable")
	} else if err != nil {
		p.ErrorCode = err.Code
	}
	return &kmsg.ReadShareGroupStateResponse{Topics: []kmsg.ReadShareGroupStateResponseTopic{{Partitions: []kmsg.ReadShareGroupStateResponseTopicPartition{p}}}}, nil
}

var topicID = uuid.UUID{1}

// newClient returns a client of a cluster in which the state topic has yet to be created.
func newClient(peers backend.Peers) *Client {
	m := metadata.NewMachine(metadata.Settings{})
	return &Client{Image: m.Image, Brokers: peers, Clock: clock.System(), CreateTopic: func(_ context.Context, name string) error {
		defer m.Publish(7)
		return errors.Join(m.Replay(0, &logrecord.TopicRecord{Name: name, TopicID: topicID}),
			m.Replay(1, &logrecord.PartitionRecord{TopicID: topicID, Replicas: []int32{7}, ISR: []int32{7}, Leader: 7}))
	}}
}

func TestDo(t *testing.T) {
	for name, c := range map[string]struct {
		script    []*kerr.Error
		partition int32
		calls     int
		want      error
	}{
		"the coordinator moves": {[]*kerr.Error{kerr.NetworkException, kerr.NotCoordinator, kerr.CoordinatorLoadInProgress, nil}, 0, 4, nil},
		"its metadata lags":     {[]*kerr.Error{kerr.UnknownTopicOrPartition, nil}, 0, 2, nil},
		"the partition is gone": {[]*kerr.Error{kerr.UnknownTopicOrPartition}, 1, 1, kerr.UnknownTopicOrPartition},
		"the leader is fenced":  {[]*kerr.Error{kerr.FencedLeaderEpoch}, 0, 1, kerr.FencedLeaderEpoch},
		"the attempts run out":  {[]*kerr.Error{kerr.NotCoordinator}, 0, backoff.Attempts - 1, kerr.CoordinatorNotAvailable},
	} {
		synctest.Test(t, func(t *testing.T) {
			peer := &coordinator{script: c.script}
			got, err := newClient(peer).Do(t.Context(), sharestate.Request{Op: sharestate.Read, Key: sharestate.Key{Topic: topicID, Partition: c.partition}})
			want := sharestate.State{StateEpoch: 1, StartOffset: 2, Batches: []sharestate.Batch{{First: 3, Last: 5, State: 4, Deliveries: 6}}}
			if !errors.Is(err, c.want) || peer.calls != c.calls || err == nil && !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %+v, %v after %d calls", name, got, err, peer.calls)
			}
		})
	}
}

func TestDecode_RejectsAnEmptyResponse(t *testing.T) {
	for op := range sharestate.Summarize + 1 {
		if _, err := decode(encode(sharestate.Request{Op: op}).ResponseKind()); !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("operation %d: %v", op, err)
		}
	}
}

func TestFanOut_BoundsConcurrencyAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sum, inTime atomic.Int64
		requests, ctx, cancel := FanOut(t.Context())
		defer cancel()
		for i := range int64(200) {
			requests.Go(func() error {
				sum.Add(i)
				if ctx.Err() == nil {
					inTime.Add(1)
				}
				<-ctx.Done()
				return nil
			})
		}
		requests.Wait()
		if sum.Load() != 199*200/2 || inTime.Load() != maxParallel {
			t.Errorf("sum %d, %d calls before the timeout", sum.Load(), inTime.Load())
		}
	})
}
