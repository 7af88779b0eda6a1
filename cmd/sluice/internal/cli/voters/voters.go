// Package voters reads the metadata quorum as a client, and finds the voters that are not keeping
// up with its leader. It has no state.
package voters

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

const (
	// patience is how long a voter may take to catch up. A healthy one fetches twice a second.
	patience     = 4 * time.Second
	pollInterval = 100 * time.Millisecond
)

// Replica is the leader's view of a voter or an observer. Unknown offsets and timestamps are -1.
type Replica = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// Quorum is the active controller's view of the metadata quorum.
type Quorum struct {
	kmsg.DescribeQuorumResponseTopicPartition
	Nodes []kmsg.DescribeQuorumResponseNode // voter endpoints; empty before Kafka 3.9
}

// Client sends requests to the active controller.
type Client struct {
	*connect.Client
	Route kmsg.Requestor // the client itself, or one controller's listener
}

// Through returns a client whose requests a broker forwards.
func Through(c *connect.Client) Client { return Client{c, c} }

// Describe reads the quorum.
func (c Client) Describe(ctx context.Context) (Quorum, error) {
	const attempt = "describe the metadata quorum"
	const noLeader = "a majority of the voters must be running"
	resp, err := (&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}}).RequestWith(ctx, c.Route)
	if errors.Is(err, context.DeadlineExceeded) && c.Unreachable() == "" {
		// The connection works, and a broker holds the request until it finds an active controller.
		return Quorum{}, exit.With(exit.Unreachable, fmt.Errorf("cannot %s: no active controller responded within %v: %s", attempt, c.Timeout(), noLeader))
	} else if err != nil {
		return Quorum{}, c.Explain(err)
	}
	if err := c.Refused(attempt, kerr.ErrorForCode(resp.ErrorCode), text(resp.ErrorMessage)); err != nil {
		return Quorum{}, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return Quorum{}, fmt.Errorf("cannot %s: the response has no partition", attempt)
	}
	p := resp.Topics[0].Partitions[0]
	message := text(p.ErrorMessage)
	if p.ErrorCode == kerr.NotLeaderForPartition.Code {
		message = "there is no active controller: " + noLeader
	}
	return Quorum{p, resp.Nodes}, c.Refused(attempt, kerr.ErrorForCode(p.ErrorCode), message)
}

func text(message *string) string {
	if message == nil {
		return ""
	}
	return *message
}

// Leader returns the leader's own state, whose timestamps are its current time. A leader that is
// being removed is listed as an observer.
func (q Quorum) Leader() Replica {
	for _, replicas := range [][]Replica{q.CurrentVoters, q.Observers} {
		for _, r := range replicas {
			if r.ReplicaID == q.LeaderID {
				return r
			}
		}
	}
	return kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
}

// Lagging lists voters that are down or behind the leader.
type Lagging []Replica

// None reports whether every voter is caught up.
func None(_ Quorum, lagging Lagging) bool { return len(lagging) == 0 }

func (l Lagging) String() string {
	var ids []string
	for _, r := range l {
		ids = append(ids, fmt.Sprint(r.ReplicaID))
	}
	if len(ids) == 1 {
		return "voter " + ids[0] + " is down or behind"
	}
	return "voters " + strings.Join(ids, ", ") + " are down or behind"
}

// Watch returns the voters that have not been caught up at any time since the call began, so a
// voter that has just died does not count as healthy. It polls until enough accepts the result, for
// a few seconds at most, and then returns the last result.
func (c Client) Watch(ctx context.Context, enough func(Quorum, Lagging) bool) (Quorum, Lagging, error) {
	return watch(ctx, c.Describe, enough)
}

func watch(ctx context.Context, describe func(context.Context) (Quorum, error), enough func(Quorum, Lagging) bool) (Quorum, Lagging, error) {
	q, err := describe(ctx)
	if err != nil {
		return Quorum{}, nil, err
	}
	for since, end := q, time.Now().Add(patience); ; {
		if q.LeaderEpoch != since.LeaderEpoch { // another leader has another clock
			since, end = q, time.Now().Add(patience)
		}
		var lagging Lagging
		for _, v := range q.CurrentVoters {
			if v.LastCaughtUpTimestamp < since.Leader().LastCaughtUpTimestamp {
				lagging = append(lagging, v)
			}
		}
		if enough(q, lagging) || time.Now().After(end) {
			return q, lagging, nil
		}
		select {
		case <-ctx.Done():
			return q, lagging, nil
		case <-time.After(pollInterval):
		}
		if next, err := describe(ctx); err == nil {
			q = next
		} else if ctx.Err() == nil { // after the deadline, the last result stands
			return Quorum{}, nil, err
		}
	}
}
