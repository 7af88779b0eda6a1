package afterloss

// How a leader sends its takeovers to the group coordinators.

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"sluice/broker/coordinator/group"
	"sluice/broker/peer/noderpc"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// takeoversPerCall keeps a call well within callTimeout. One that is too large would fail at every attempt.
const takeoversPerCall = 500

// A part has the takeovers of one call.
type part struct {
	takeovers []*takeover
	failed    atomic.Bool // a coordinator has not answered
}

// split keeps the takeovers of a partition together, so that a coordinator acts only on the lowest end.
func split(due []*takeover) (parts []*part) {
	for len(due) > 0 {
		n := min(takeoversPerCall, len(due))
		for n < len(due) && due[n].Name == due[n-1].Name {
			n++
		}
		parts = append(parts, &part{takeovers: due[:n]})
		due = due[n:]
	}
	return parts
}

// report returns the takeovers that need no further attempt.
func (s *Offsets) report(ctx context.Context, image *metadata.Image, due []*takeover) (finished []*takeover) {
	if len(due) == 0 {
		return nil
	}
	parts := split(due)
	_ = eachCoordinator(s.o.Brokers, image, group.Topic, func(c coordinator) error { // the parts have the result
		s.reportTo(ctx, c, parts)
		return nil
	})
	for _, p := range parts {
		if !p.failed.Load() {
			finished = append(finished, p.takeovers...)
		}
	}
	return finished
}

// reportTo converts the times to the coordinator's clock, which can differ from this broker's by any amount.
func (s *Offsets) reportTo(ctx context.Context, c coordinator, parts []*part) {
	times, err := ask[[]losswire.TopicTakeovers, int64](ctx, c, noderpc.CheckOffsets, nil)
	now := s.o.Clock.Elapsed() // after the coordinator's reading, so that each result is earlier than the takeover
	for _, p := range parts {
		if len(times) > 0 {
			_, err = ask[[]losswire.TopicTakeovers, int64](ctx, c, noderpc.CheckOffsets, p.byTopic(now, slices.Min(times)))
		}
		if errors.Is(err, errPartial) {
			p.failed.Store(true)
		}
	}
}

func (p *part) byTopic(now time.Duration, theirNowMs int64) (topics []losswire.TopicTakeovers) {
	position := map[uuid.UUID]int{} // in topics
	for _, t := range p.takeovers {
		i, listed := position[t.topicID]
		if !listed {
			i = len(topics)
			position[t.topicID] = i
			topics = append(topics, losswire.TopicTakeovers{Name: t.Topic, ID: t.topicID})
		}
		topics[i].Takeovers = append(topics[i].Takeovers, losswire.Takeover{
			Partition: t.Partition, EndOffset: t.endOffset, LastEpoch: t.lastEpoch, LeaderEpoch: t.leaderEpoch,
			BeforeMs: theirNowMs - t.ageMs(now), ConsumersOnly: t.repeated,
		})
	}
	return topics
}
