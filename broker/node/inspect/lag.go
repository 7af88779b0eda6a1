package inspect

import (
	"context"
	"maps"
	"sync"
	"time"

	"go.uber.org/zap"

	"sluice/broker/coordinator/group"
	"sluice/broker/metrics"
	"sluice/protocol/logread"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

const (
	// requestTimeout bounds a request made for a scrape, so that a stalled peer cannot fail the scrape.
	requestTimeout = 2 * time.Second

	// lagBatch is how many offsets a scrape holds and asks the leaders about at a time.
	lagBatch = 10_000
	// maxDated limits the different offsets whose records a scrape dates, since each takes a read.
	// Groups without members stop at half of it, so that abandoned ones leave room for the others.
	maxDated = 20_000
)

// position is an offset in a partition.
type position struct {
	topicpartition.Name
	offset int64
}

// unknown stands for a high watermark or a timestamp that no leader has reported.
const unknown = -1

// A lagReader computes the lags of one scrape. It asks for each fact once.
type lagReader struct {
	*Node
	image *metadata.Image

	mu     sync.Mutex                    // guards the maps while askLeaders runs
	ends   map[topicpartition.Name]int64 // high watermarks, or unknown
	unread map[position]int64            // the results of Replica.OldestUnread, or unknown
	// silent has the leaders that have failed a request. They get no other, or each batch would
	// wait for them.
	silent map[metadata.BrokerID]bool
}

func (n *Node) lags(yield func(metrics.Lag) bool) {
	r := &lagReader{
		Node: n, image: n.Image(),
		ends: map[topicpartition.Name]int64{}, unread: map[position]int64{}, silent: map[metadata.BrokerID]bool{},
	}
	var batch []group.Progress
	for offset := range n.allOffsets {
		if t, exists := r.image.Topic(offset.Topic); exists && offset.Offset >= 0 {
			offset.Offset = max(offset.Offset, n.Cleared.Offset(t.ID, offset.Partition))
		}
		batch = append(batch, offset)
		if len(batch) < lagBatch {
			continue
		}
		if !r.yieldLags(batch, yield) {
			return
		}
		batch = batch[:0]
	}
	r.yieldLags(batch, yield)
}

func positionOf(c group.Progress) position {
	return position{topicpartition.Of(c.Topic, c.Partition), c.Offset}
}

func (r *lagReader) yieldLags(batch []group.Progress, yield func(metrics.Lag) bool) (more bool) {
	r.readEnds(batch)
	r.readUnread(batch)
	nowMs := r.Clock.NowMs()
	for _, c := range batch {
		at := positionOf(c)
		end := r.ends[at.Name]
		l := metrics.Lag{Group: c.Group, Topic: c.Topic, Partition: c.Partition, Committed: c.Offset, Records: end - c.Offset, Unknown: end == unknown}
		if c.HasMembers {
			l.StuckMs = nowMs - c.MovedAtMs
		}
		if end != unknown && c.Offset >= end {
			l.HasAge = true
		} else if timestampMs, asked := r.unread[at]; asked && timestampMs != unknown {
			l.HasAge = true
			l.AgeMs = ageMs(timestampMs, nowMs)
		}
		if !yield(l) {
			return false
		}
	}
	return true
}

func ageMs(timestampMs, nowMs int64) int64 {
	if timestampMs == replica.NothingUnread {
		return 0
	}
	return max(0, nowMs-timestampMs) // the producer's clock may be ahead
}

// leaderOf returns false if the partition does not exist or has no leader.
func (r *lagReader) leaderOf(p topicpartition.Name) (leader metadata.BrokerID, ok bool) {
	t, exists := r.image.Topic(p.Topic)
	if !exists || p.Partition < 0 || int(p.Partition) >= len(t.Partitions) {
		return 0, false
	}
	leader = t.Partitions[p.Partition].Leader
	return leader, leader >= 0
}

// askLeaders calls ask for each leader that is not silent, in parallel, and waits for all.
func askLeaders[Q any](r *lagReader, questions map[metadata.BrokerID]Q, ask func(context.Context, metadata.BrokerID, Q) error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	maps.DeleteFunc(questions, func(leader metadata.BrokerID, _ Q) bool { return r.silent[leader] })
	var requests sync.WaitGroup
	for leader, question := range questions {
		requests.Go(func() {
			if err := ask(ctx, leader, question); err != nil {
				r.Log.Warn("group lag metrics are incomplete: a leader did not respond", zap.Int32("leader", int32(leader)), zap.Error(err))
				r.mu.Lock()
				defer r.mu.Unlock()
				r.silent[leader] = true
			}
		})
	}
	requests.Wait()
}

// readEnds adds the batch's partitions to ends. Where a leader does not respond, it uses this
// broker's replica if there is one.
func (r *lagReader) readEnds(batch []group.Progress) {
	remote := map[metadata.BrokerID]map[string][]int32{}
	for _, c := range batch {
		key := topicpartition.Of(c.Topic, c.Partition)
		if _, seen := r.ends[key]; seen {
			continue
		}
		r.ends[key] = unknown
		if local, err := r.Replicas.Get(c.Topic, c.Partition); err == nil {
			r.ends[key] = local.HighWatermark()
		}
		if leader, ok := r.leaderOf(key); ok && leader != r.ID {
			if remote[leader] == nil {
				remote[leader] = map[string][]int32{}
			}
			remote[leader][c.Topic] = append(remote[leader][c.Topic], c.Partition)
		}
	}
	askLeaders(r, remote, r.listEndOffsets)
}

func (r *lagReader) listEndOffsets(ctx context.Context, leader metadata.BrokerID, partitions map[string][]int32) error {
	var lookups logread.Lookups
	for topic, indexes := range partitions {
		for _, index := range indexes {
			lookups = append(lookups, logread.Lookup{Topic: topic, Partition: index, Timestamp: logread.Latest})
		}
	}
	ends, err := lookups.Send(ctx, logread.Broker(r.Peers.Request, leader))
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, end := range ends {
		if end.Err == nil {
			r.ends[topicpartition.Of(end.Topic, end.Partition)] = end.Offset
		}
	}
	return nil
}
