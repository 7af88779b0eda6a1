package inspect

// noderpc.Unread: the leader of a partition dates the records that groups have not read.

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/group"
	"sluice/broker/peer/noderpc"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// datingTimeout ends a leader's reads early enough for the results so far to arrive.
const datingTimeout = requestTimeout / 2

// unreadQuery is an element of the request. The response has a timestamp, or unknown, for each of
// the first ones; it is shorter if the time has run out.
type unreadQuery struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// UnreadHandler serves noderpc.Unread.
func (n *Node) UnreadHandler() noderpc.Handler {
	return noderpc.JSON(func(_ context.Context, queries []unreadQuery) ([]int64, error) { return n.date(queries), nil })
}

func (n *Node) date(queries []unreadQuery) (timestampsMs []int64) {
	deadline := time.Now().Add(datingTimeout)
	for _, q := range queries {
		if time.Now().After(deadline) {
			break
		}
		timestampMs := int64(unknown)
		if r, err := n.Replicas.Get(q.Topic, q.Partition); err == nil {
			if found, err := r.OldestUnread(q.Offset); err == nil { // a consumer's read meets the error too, and reports it
				timestampMs = found
			}
		}
		timestampsMs = append(timestampsMs, timestampMs)
	}
	return timestampsMs
}

// readUnread adds to unread the batch's offsets that are behind, as far as maxDated allows.
func (r *lagReader) readUnread(batch []group.Progress) {
	queries := map[metadata.BrokerID][]unreadQuery{}
	for _, c := range batch {
		at := positionOf(c)
		limit := maxDated / 2
		if c.HasMembers {
			limit = maxDated
		}
		if c.Offset >= r.ends[at.Name] || len(r.unread) >= limit {
			continue
		}
		if _, asked := r.unread[at]; asked {
			continue
		}
		if leader, ok := r.leaderOf(at.Name); ok {
			r.unread[at] = unknown
			queries[leader] = append(queries[leader], unreadQuery{c.Topic, c.Partition, c.Offset})
		}
	}
	askLeaders(r, queries, r.askUnread)
}

func (r *lagReader) askUnread(ctx context.Context, leader metadata.BrokerID, queries []unreadQuery) error {
	var timestampsMs []int64
	if leader == r.ID {
		timestampsMs = r.date(queries)
	} else {
		send := noderpc.Sender(func(ctx context.Context, call kmsg.Request) (kmsg.Response, error) {
			return r.Peers.Request(ctx, leader, call)
		})
		err := send.CallJSON(ctx, noderpc.Unread, queries, &timestampsMs)
		// Kafka refuses the call, and must still be asked for its high watermarks.
		if err != nil && !errors.Is(err, kerr.UnsupportedVersion) {
			return err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, q := range queries[:min(len(queries), len(timestampsMs))] {
		r.unread[position{topicpartition.Of(q.Topic, q.Partition), q.Offset}] = timestampsMs[i]
	}
	return nil
}
