package pull

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/replication/partition"
)

// A follower does not copy what its leader has offloaded (KIP-405). On OFFSET_MOVED_TO_TIERED_STORAGE:
//
//  1. Ask for the leader's local log start offset.
//  2. Ask for its last tiered offset. With its epoch, that identifies the leader's history.
//  3. Restart the log after a remote segment of that history. The download runs in the background, and
//     the partition backs off meanwhile.

// attemptsPerHead is how often a follower waits for a download before it asks its leader for the offsets again.
// With the default backoff, that is about the timeout of a request to the store.
const attemptsPerHead = 32

func (p *Plan) movedToTiered(one *part, leaderStartOffset int64) {
	one.tiered = partition.TieredOffsets{LogStartOffset: leaderStartOffset}
	one.state = wantsLocalStart
	p.offsets = append(p.offsets, one)
	p.forget(one.Key)
}

func (p *Plan) tieredOffsetListed(one *part, answer *kmsg.ListOffsetsResponseTopicPartition, nowMs int64) {
	if one.state == wantsLocalStart {
		one.tiered.LocalLogStartOffset = answer.Offset
		one.state = wantsLastTiered
		p.offsets = append(p.offsets, one)
		return
	}
	one.tiered.LastOffset = answer.Offset
	one.tiered.LastEpoch = record.LeaderEpoch(answer.LeaderEpoch)
	p.startAfterTiered(one, nowMs)
}

func (p *Plan) startAfterTiered(one *part, nowMs int64) {
	at, err := one.Log.StartAfterTiered(one.LeaderEpoch, one.tiered)
	one.state = fetching
	switch {
	case errors.As(err, new(*partition.Loading)):
		// Newer offsets would start another download. But a download that fails is begun again, and the leader may
		// have deleted that segment meanwhile.
		if (one.failures+1)%attemptsPerHead != 0 {
			one.state = wantsHead
		}
		p.hold(one, nowMs)
	case errors.As(err, new(*partition.RemoteFailure)):
		p.settings.Tell(Event{Key: one.Key, Topic: one.Topic, What: "start after the remote part", Err: err})
		p.hold(one, nowMs)
	case err == nil:
		// The leader may have offloaded more meanwhile. Only a prompt next attempt can catch up.
		one.failures = 0
		p.truncated(one, at, nil, nowMs)
	default:
		p.truncated(one, at, err, nowMs)
	}
}
