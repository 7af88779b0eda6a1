// Package heartbeat lets a partition's leader find out whether a share group's member is alive. Only the
// group coordinator knows that, and it can be on another broker.
//
// The package has no state, and is safe for concurrent use.
package heartbeat

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/peer/noderpc"
	"sluice/replication/metadata"
)

// callTimeout limits how long an unavailable coordinator delays the jobs of a killed worker.
const callTimeout = 5 * time.Second

// query is the request of noderpc.Heartbeat, and result its response. Their JSON may only gain fields.
type query struct {
	Partition     int32  // of the coordinators' topic
	Group, Member []byte // a JSON string cannot hold every ID
}

type result struct{ AliveForMs int64 }

// AliveFor returns how long a member still counts as alive without a further heartbeat. It returns 0 if
// the coordinator does not answer, or runs Kafka.
func AliveFor(ctx context.Context, brokers backend.Peers, image *metadata.Image, groupID, member string) time.Duration {
	t, exists := image.Topic(group.Topic)
	if !exists {
		return 0
	}
	q := query{Partition: group.Partition(groupID, int32(len(t.Partitions))), Group: []byte(groupID), Member: []byte(member)}
	send := noderpc.Sender(func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		return brokers.Request(ctx, t.Partitions[q.Partition].Leader, request)
	})
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var r result
	if err := send.CallJSON(ctx, noderpc.Heartbeat, q, &r); err != nil {
		return 0
	}
	return time.Duration(r.AliveForMs) * time.Millisecond
}

// Handler answers AliveFor for this broker's coordinators.
func Handler(groups backend.Groups) noderpc.Handler {
	return noderpc.JSON(func(_ context.Context, q query) (result, error) {
		var r result
		done := make(chan error, 1)
		groups.Submit(q.Partition, func(m *group.Machine, nowMs int64) (machine.Effects, error) {
			r.AliveForMs = m.ShareMemberAliveForMs(nowMs, string(q.Group), string(q.Member))
			return machine.Effects{}, nil
		}, func(err error) { done <- err })
		if err := <-done; err != nil {
			return result{}, machine.OperationError(err)
		}
		return r, nil
	})
}
