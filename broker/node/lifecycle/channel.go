package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/peer/noderpc"
	"sluice/internal/retry"
	"sluice/protocol/codec"
	"sluice/protocol/record"
	"sluice/replication/transport"
)

// Channel sends requests to the active controller, in process or over the network. It retries
// across controller changes until it has a response or the caller's context ends.
type Channel struct {
	NodeID         int32
	Quorum         LeaderFinder
	Local          func(context.Context, kmsg.Request) (kmsg.Response, error) // calls this node's controller; nil without that role
	Remote         *transport.Client
	AttemptTimeout time.Duration // timeout of one remote attempt
	Log            *zap.Logger
}

var _ backend.Channel = (*Channel)(nil)

// A LeaderFinder reports the active controller.
type LeaderFinder interface {
	Leader() (node transport.Node, epoch record.LeaderEpoch, known bool)
}

const (
	retryBackoff   = 50 * time.Millisecond  // Kafka's reconnect.backoff.ms
	leaderInterval = 200 * time.Millisecond // how often a pending request checks for a new leader
)

// Request implements backend.Channel.
func (c *Channel) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	wanted := request.GetVersion()
	for range retry.Every(retryBackoff).Loop(ctx) {
		request.SetVersion(wanted)
		response, err := c.attempt(ctx, request)
		switch {
		case err == nil && !codec.HasCode(response, kerr.NotController.Code):
			return response, nil
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil && !retriable(err):
			return nil, err
		}
		c.Log.Debug("request to the active controller", zap.String("api", kmsg.NameForKey(request.Key())), zap.Error(err))
	}
	return nil, ctx.Err()
}

// HighWatermark returns the end of what the active controller has committed.
func (c *Channel) HighWatermark(ctx context.Context) (int64, error) {
	response, err := c.Request(ctx, &kmsg.DescribeQuorumRequest{Version: 2, Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1),
	}}})
	if err != nil {
		return 0, err
	}
	described := response.(*kmsg.DescribeQuorumResponse)
	if len(described.Topics) != 1 || len(described.Topics[0].Partitions) != 1 {
		return 0, cmp.Or(kerr.ErrorForCode(described.ErrorCode), errNoController)
	}
	p := described.Topics[0].Partitions[0]
	if p.ErrorCode != 0 || p.HighWatermark < 0 { // a new leader has yet to commit a record
		return 0, cmp.Or(kerr.ErrorForCode(p.ErrorCode), errNoController)
	}
	return p.HighWatermark, nil
}

// MaxVersion returns the newest version of an API that a remote active controller supports, or -1
// if it lacks the API. known is false while there is no connection to one.
func (c *Channel) MaxVersion(key int16) (version int16, known bool) {
	leader, _, known := c.Quorum.Leader()
	if !known {
		return 0, false
	}
	return c.Remote.MaxVersion(leader.ID, key)
}

var errNoController = errors.New("no active controller is known")

// errDeposed aborts an attempt whose target is no longer the active controller.
var errDeposed = errors.New("another controller is active now")

func retriable(err error) bool {
	return errors.Is(err, errNoController) || errors.Is(err, errDeposed) || errors.Is(err, context.DeadlineExceeded) ||
		errors.As(err, new(*transport.Unreachable))
}

// attemptLocal ends when another controller is active. This node's own would refuse the request then,
// but not while it waits for a stalled disk.
func (c *Channel) attemptLocal(ctx context.Context, request kmsg.Request, epoch record.LeaderEpoch) (kmsg.Response, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watch := time.AfterFunc(leaderInterval, func() {
		for range retry.Every(retryBackoff).Loop(ctx) {
			if next, nextEpoch, known := c.Quorum.Leader(); known && next.ID != c.NodeID && nextEpoch > epoch {
				cancel(errDeposed)
			}
		}
	})
	defer watch.Stop()
	// A controller that is abandoned may still read the request, while a retry or the caller changes it.
	response, err := c.Local(ctx, shallowCopy(request))
	if errors.Is(context.Cause(ctx), errDeposed) {
		return nil, errDeposed
	}
	return response, err
}

// shallowCopy suffices for a retry, which changes only the fields of the request's own struct.
func shallowCopy(request kmsg.Request) kmsg.Request {
	original := reflect.ValueOf(request).Elem()
	copied := reflect.New(original.Type())
	copied.Elem().Set(original)
	return copied.Interface().(kmsg.Request)
}

// attempt sends the request once to the current active controller.
func (c *Channel) attempt(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	leader, epoch, known := c.Quorum.Leader()
	if !known {
		return nil, errNoController
	}
	if leader.ID == c.NodeID && c.Local != nil {
		return c.attemptLocal(ctx, request, epoch)
	}
	ctx, cancel := context.WithTimeout(ctx, c.AttemptTimeout)
	defer cancel()
	type result struct {
		response kmsg.Response
		err      error
	}
	done := make(chan result, 1)
	go func() {
		response, err := noderpc.Peer{Client: c.Remote, Node: leader}.Request(ctx, request)
		done <- result{response, err}
	}()
	tick := time.NewTicker(leaderInterval)
	defer tick.Stop()
	for {
		select {
		case r := <-done:
			return r.response, r.err
		case <-tick.C:
			if next, nextEpoch, known := c.Quorum.Leader(); known && (next.ID != leader.ID || nextEpoch != epoch) {
				cancel()
				<-done // the caller may reuse the request only after this
				// The request could still arrive after its retry, and take effect a second time if
				// the old controller has been elected again by then.
				if next.ID != leader.ID {
					c.Remote.Disconnect(leader.ID, errDeposed)
				}
				return nil, errDeposed
			}
		}
	}
}
