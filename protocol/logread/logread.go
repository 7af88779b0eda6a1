// Package logread builds the Fetch and ListOffsets requests by which Sluice reads partitions, and
// takes their responses apart. Clients and a node's services share it. Only replication and the
// mirror's fetch sessions build their own.
//
// A request goes to a kmsg.Requestor that reaches one broker: a *kgo.Broker, or the result of Broker
// in a node. Each call sends one request. The caller finds the leader, sets the timeout and retries.
//
// The package has no state.
package logread

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
)

// A Sender is a function that serves as a kmsg.Requestor.
type Sender func(context.Context, kmsg.Request) (kmsg.Response, error)

// Request implements kmsg.Requestor.
func (s Sender) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return s(ctx, request)
}

// Broker returns the way to one broker, given a node's way to all of them.
func Broker[ID ~int32](send func(context.Context, ID, kmsg.Request) (kmsg.Response, error), id ID) Sender {
	return func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		return send(ctx, id, request)
	}
}

// ErrOmitted means that the response to a request for one partition does not have just that one. A
// broker omits it from a Fetch response that it throttles or refuses as a whole.
var ErrOmitted = errors.New("response lacks the partition")

func omittedFrom(api kmsg.Key) error { return fmt.Errorf("the %s %w", api.Name(), ErrOmitted) }

// wireEpoch encodes an optional epoch. The fields are pointers because 0 is an epoch too.
func wireEpoch(epoch *record.LeaderEpoch) int32 {
	if epoch == nil {
		return int32(record.NoLeaderEpoch)
	}
	return int32(*epoch)
}

// isolationLevel returns the number of read_committed or read_uncommitted.
func isolationLevel(committed bool) int8 {
	if committed {
		return 1
	}
	return 0
}
