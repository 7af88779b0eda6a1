package afterloss

// Both sides of the calls from a leader to the coordinators. They use the nodes' private RPC, because
// Kafka's lists leave out what the caller may not describe and what a broker does not coordinate.

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/coordinator/machine"
	"sluice/broker/peer/noderpc"
	"sluice/replication/metadata"
)

// callTimeout limits each step of a check, for which a producer may be waiting.
const callTimeout = 2 * time.Second

// A query goes to one broker. Its JSON, and that of a result, may only gain fields.
type query[Q any] struct {
	// MetadataOffset is the sender's. A receiver that lags behind it may be a deposed coordinator.
	MetadataOffset int64
	Partitions     []int32 // of the coordinators' topic
	About          Q
}

type result[R any] struct {
	Found   []R
	Partial bool // the coordinator of one of the partitions has not answered
}

// errPartial means that a later attempt can get the answers that are missing.
var errPartial = errors.New("a coordinator has not answered")

// coordinator is a broker with the partitions of a coordinators' topic that it leads.
type coordinator struct {
	brokers    backend.Peers
	id         metadata.BrokerID
	offset     int64 // of the metadata that says so
	partitions []int32
}

// ask returns what the broker has found. After errPartial, that may be something.
func ask[Q, R any](ctx context.Context, c coordinator, method noderpc.Method, about Q) ([]R, error) {
	if c.id == metadata.NoBroker {
		return nil, errPartial
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	send := noderpc.Sender(func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		return c.brokers.Request(ctx, c.id, request)
	})
	var r result[R]
	err := send.CallJSON(ctx, method, query[Q]{MetadataOffset: c.offset, Partitions: c.partitions, About: about}, &r)
	switch {
	case errors.Is(err, kerr.UnsupportedVersion), errors.Is(err, kerr.ClusterAuthorizationFailed):
		return nil, errors.ErrUnsupported // repeating the call would only delay the producers
	case err != nil, r.Partial:
		return r.Found, errPartial
	}
	return r.Found, nil
}

// eachCoordinator calls f for all coordinators of a topic at once. It returns errPartial in preference to
// errors.ErrUnsupported. A topic that does not exist has no coordinators, and no records.
func eachCoordinator(brokers backend.Peers, image *metadata.Image, topic string, f func(coordinator) error) error {
	t, exists := image.Topic(topic)
	if !exists {
		return nil
	}
	led := map[metadata.BrokerID][]int32{}
	for index, p := range t.Partitions {
		led[p.Leader] = append(led[p.Leader], int32(index))
	}
	failures := make(chan error, len(led))
	var calls sync.WaitGroup
	for id, partitions := range led {
		calls.Go(func() { failures <- f(coordinator{brokers, id, image.Offset(), partitions}) })
	}
	calls.Wait()
	close(failures)
	var worst error
	for err := range failures {
		if errors.Is(err, errPartial) {
			return err
		}
		worst = cmp.Or(worst, err)
	}
	return worst
}

// serve returns the handler that runs op on each partition of a query, and waits for the commits.
func serve[M, Q, R any](
	awaitMetadata func(context.Context, int64) error, local backend.Coordinator[M],
	op func(m M, nowMs int64, about Q) ([]R, machine.Effects, error),
) noderpc.Handler {
	return noderpc.JSON(func(ctx context.Context, q query[Q]) (r result[R], _ error) {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		if err := awaitMetadata(ctx, q.MetadataOffset); err != nil {
			return r, kerr.CoordinatorNotAvailable
		}
		answers := make(chan result[R], len(q.Partitions))
		for _, partition := range q.Partitions {
			var found []R
			local.Submit(partition, func(m M, nowMs int64) (effects machine.Effects, err error) {
				found, effects, err = op(m, nowMs, q.About)
				return effects, err
			}, func(err error) {
				if err != nil { // the machine may have read records that never commit
					found = nil
				}
				answers <- result[R]{Found: found, Partial: err != nil}
			})
		}
		// Half the time is left for the response, so that one stalled partition does not hide the others.
		patience, stop := context.WithTimeout(ctx, callTimeout/2)
		defer stop()
		for range q.Partitions {
			select {
			case answer := <-answers:
				r.Found = append(r.Found, answer.Found...)
				r.Partial = r.Partial || answer.Partial
			case <-patience.Done():
				r.Partial = true
			}
		}
		return r, nil
	})
}
