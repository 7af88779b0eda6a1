// Package quorum reads the metadata quorum, and finds the nodes that are not keeping up with its
// leader. It has no state.
package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/internal/auth/acl"
	"sluice/internal/retry"
)

const (
	// patience is how long a node may take to catch up. A healthy one fetches twice a second.
	patience     = 4 * time.Second
	pollInterval = 100 * time.Millisecond
)

// Attempt is the client.Error.Attempt of Describe.
const Attempt = "describe the metadata quorum"

// NeedsMajority explains why there is no active controller.
const NeedsMajority = "a majority of the voters must be running"

// Replica is the leader's view of a voter or an observer. Unknown offsets and timestamps are -1.
type Replica = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// Quorum is the active controller's view of the metadata quorum.
type Quorum struct {
	kmsg.DescribeQuorumResponseTopicPartition
	Nodes []kmsg.DescribeQuorumResponseNode // voter endpoints; empty before Kafka 3.9
	// Unprivileged has the controllers that are no super users.
	Unprivileged acl.Unprivileged

	// sinceMs is the leader's time when Watch began to watch this leader. Only Watch sets it.
	sinceMs int64
}

// Describe reads the quorum. A refusal is a *client.Error; other errors are those of the requestor.
func Describe(ctx context.Context, via kmsg.Requestor) (Quorum, error) {
	resp, err := (&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}}).RequestWith(ctx, via)
	if err != nil {
		return Quorum{}, err
	}
	if err := client.Refused(Attempt, resp.ErrorCode, resp.ErrorMessage); err != nil {
		return Quorum{}, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return Quorum{}, client.Failed(Attempt, errors.New("the response has no partition"), "")
	}
	p := resp.Topics[0].Partitions[0]
	if p.ErrorCode == kerr.NotLeaderForPartition.Code {
		p.ErrorMessage = new("there is no active controller: " + NeedsMajority)
	}
	return Quorum{DescribeQuorumResponseTopicPartition: p, Nodes: resp.Nodes, Unprivileged: acl.UnprivilegedIn(resp)}, client.Refused(Attempt, p.ErrorCode, p.ErrorMessage)
}

// LacksController reports whether an error of Describe means that no controller is active. A broker holds the request
// until it finds one.
func LacksController(err error) bool {
	timedOut := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, kerr.RequestTimedOut)
	return timedOut || errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.NotController)
}

// Replicas returns the voters, then the observers: brokers, and controllers without a vote.
func (q Quorum) Replicas() []Replica { return slices.Concat(q.CurrentVoters, q.Observers) }

// Leader returns the leader's own state, whose timestamps are its current time. A leader that is
// being removed is listed as an observer.
func (q Quorum) Leader() Replica {
	for _, r := range q.Replicas() {
		if r.ReplicaID == q.LeaderID {
			return r
		}
	}
	return kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
}

// KeepsUp reports whether a replica has been caught up since the Watch that returned q began.
func (q Quorum) KeepsUp(r Replica) bool { return r.LastCaughtUpTimestamp >= q.sinceMs }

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
func Watch(ctx context.Context, describe func(context.Context) (Quorum, error), enough func(Quorum, Lagging) bool) (Quorum, Lagging, error) {
	var q, since Quorum
	var lagging Lagging
	var end time.Time
	for attempt := range retry.Every(pollInterval).Loop(ctx) {
		next, err := describe(ctx)
		if err != nil && attempt > 1 && ctx.Err() != nil {
			break // after the deadline, the last result stands
		}
		if err != nil {
			return Quorum{}, nil, err
		}
		q = next
		if attempt == 1 || q.LeaderEpoch != since.LeaderEpoch { // another leader has another clock
			since, end = q, time.Now().Add(patience)
		}
		q.sinceMs = since.Leader().LastCaughtUpTimestamp
		lagging = slices.DeleteFunc(slices.Clone(q.CurrentVoters), q.KeepsUp)
		if enough(q, lagging) || time.Now().After(end) {
			break
		}
	}
	return q, lagging, nil
}
