package tier

import (
	"errors"
	"maps"
	"math"
	"slices"
	"sync"

	"go.uber.org/zap"

	"sluice/addon/bucket/catalog"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// journal is this broker's replay of __remote_log_metadata. It reads all partitions, because any of them
// may hold the records of a replica that moves here, or of a deleted topic.
//
// It shares its requests with package topiclog, through package logread, but is no topiclog.Follower:
//   - A Follower reads one partition while a caller waits. The journal polls many, with one request
//     for each leader, so that a lookup never waits.
//   - A Follower reads from the start again after a gap or a diverging epoch, and drops a failed read.
//     The journal keeps what it has applied until the partition no longer has its position.
//   - A Follower fails at a batch that it cannot decode. The journal skips it, and stops trimming there.
//   - A Follower appends only at the end that it has read. The journal's records go through Produce,
//     which a leader of any release serves.
type journal struct {
	service *Service

	mu      sync.RWMutex // taken after a shard's
	topicID uuid.UUID    // zero while the topic does not exist
	shards  []*shard     // by partition of the topic
	polling map[metadata.BrokerID]bool
	failing map[metadata.BrokerID]bool // the last refresh from that leader failed, and was logged
}

// shard is the replay of one partition of the topic. It is replaced, not reset, if the partition turns
// out to have other records than it had.
type shard struct {
	index int32

	mu       sync.Mutex
	catalog  catalog.Catalog
	position int64 // the next offset to apply
	// loadTo is the partition's end when this broker first asked; -1 before that. A fetch would not do:
	// a new leader's high watermark may be behind.
	loadTo int64
	// firstSkipped is the first batch with a record that could not be used, or math.MaxInt64. Trimming
	// stops there, because the record may list a segment in a later version of the format.
	firstSkipped int64

	// What the catalog has published, guarded by journal.mu.
	partitions map[topicpartition.Key]*catalog.Partition
	loaded     bool // position has reached loadTo
}

func newShard(index int32, position int64) *shard {
	return &shard{index: index, position: position, loadTo: -1, firstSkipped: math.MaxInt64, partitions: map[topicpartition.Key]*catalog.Partition{}}
}

// follow starts again if the topic has been created or deleted.
func (j *journal) follow(image *metadata.Image) {
	t, exists := image.Topic(catalog.Topic)
	j.mu.Lock()
	defer j.mu.Unlock()
	if exists && t.ID == j.topicID {
		return
	}
	j.topicID = uuid.Zero
	j.shards = nil
	if !exists {
		return
	}
	j.topicID = t.ID
	// Partitions that someone adds to the topic stay unused: they would move records to other shards.
	for i := range min(int32(len(t.Partitions)), j.service.o.Config().MetadataPartitions) {
		j.shards = append(j.shards, newShard(i, 0))
	}
}

func (j *journal) shardLocked(k topicpartition.Key) *shard {
	if len(j.shards) == 0 {
		return nil
	}
	return j.shards[catalog.Shard(k, int32(len(j.shards)))]
}

var noSegments = &catalog.Partition{}

// lookup returns a partition's remote segments. loaded is false while they may be incomplete.
func (j *journal) lookup(k topicpartition.Key) (p *catalog.Partition, loaded bool) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	s := j.shardLocked(k)
	switch {
	case s == nil:
		return noSegments, false
	case s.partitions[k] == nil:
		return noSegments, s.loaded
	}
	return s.partitions[k], s.loaded
}

// complete reports whether the topic exists and all of it has been read.
func (j *journal) complete() bool {
	j.mu.RLock()
	defer j.mu.RUnlock()
	return len(j.shards) > 0 && !slices.ContainsFunc(j.shards, func(s *shard) bool { return !s.loaded })
}

// keys returns a new set of the partitions that have segments.
func (j *journal) keys() map[topicpartition.Key]bool {
	j.mu.RLock()
	defer j.mu.RUnlock()
	keys := map[topicpartition.Key]bool{}
	for _, s := range j.shards {
		for k, p := range s.partitions {
			if p.Len() > 0 {
				keys[k] = true
			}
		}
	}
	return keys
}

// route is a broker and the shards that it leads.
type route struct {
	topic  *metadata.Topic
	leader metadata.BrokerID
	shards []*shard
}

var errNoTopic = errors.New(catalog.Topic + " does not exist or has no leader")

// routeOf returns the route to the shard of a partition.
func (j *journal) routeOf(image *metadata.Image, k topicpartition.Key) (route, error) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	t, exists := image.TopicByID(j.topicID)
	s := j.shardLocked(k)
	if !exists || s == nil || t.Partitions[s.index].Leader == metadata.NoBroker {
		return route{leader: metadata.NoBroker}, errNoTopic
	}
	return route{t, t.Partitions[s.index].Leader, []*shard{s}}, nil
}

func (j *journal) leaderOf(image *metadata.Image, k topicpartition.Key) metadata.BrokerID {
	r, _ := j.routeOf(image, k) // without a route, the leader is NoBroker
	return r.leader
}

// routes returns the routes to all shards that have a leader.
func (j *journal) routes(image *metadata.Image) (all []route) {
	j.mu.RLock()
	defer j.mu.RUnlock()
	t, exists := image.TopicByID(j.topicID)
	if !exists {
		return nil
	}
	led := map[metadata.BrokerID][]*shard{}
	for _, s := range j.shards {
		leader := t.Partitions[s.index].Leader
		led[leader] = append(led[leader], s)
	}
	delete(led, metadata.NoBroker)
	for _, leader := range slices.Sorted(maps.Keys(led)) {
		all = append(all, route{t, leader, led[leader]})
	}
	return all
}

// refresh reads from each leader in the background, so that one that is down delays no other.
func (j *journal) refresh(image *metadata.Image) {
	for _, r := range j.routes(image) {
		if claimed := j.beginPoll(r.leader); claimed {
			j.service.spawn(func() { j.endPoll(r, j.catchUp(j.service.ctx, r)) })
		}
	}
}

func (j *journal) beginPoll(leader metadata.BrokerID) (claimed bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.polling == nil {
		j.polling = map[metadata.BrokerID]bool{}
		j.failing = map[metadata.BrokerID]bool{}
	}
	claimed = !j.polling[leader]
	j.polling[leader] = true
	return claimed
}

func (j *journal) endPoll(r route, err error) {
	j.mu.Lock()
	first := err != nil && !j.failing[r.leader]
	j.failing[r.leader] = err != nil
	delete(j.polling, r.leader)
	waiting := slices.ContainsFunc(r.shards, func(s *shard) bool { return !s.loaded })
	j.mu.Unlock()
	if first && j.service.ctx.Err() == nil {
		j.service.o.Log.Info("cannot read "+catalog.Topic+" yet; will retry", zap.Int32("leader", int32(r.leader)), zap.Error(err))
	}
	if waiting {
		j.service.refreshSoon()
	}
}

// apply replays fetched batches, of which an earlier fetch may have brought some. It reports whether the
// shard has just loaded.
func (j *journal) apply(s *shard, batches []byte) (loaded bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(batches) > 0 && err == nil {
		b, rest, partial := record.Split(batches)
		if partial != nil {
			break
		}
		batches = rest
		if b.NextOffset() > s.position {
			err = j.applyBatchLocked(s, b)
		}
	}
	published := map[topicpartition.Key]*catalog.Partition{}
	s.catalog.Publish(func(k topicpartition.Key, p *catalog.Partition) { published[k] = p })
	j.mu.Lock()
	defer j.mu.Unlock()
	maps.Copy(s.partitions, published)
	loaded = !s.loaded && s.loadTo >= 0 && s.position >= s.loadTo
	s.loaded = s.loaded || loaded
	return loaded, err
}

// applyBatchLocked skips the records that it cannot use: any client with the right can write to the
// topic. The lock is the shard's.
func (j *journal) applyBatchLocked(s *shard, b record.Batch) error {
	if !b.ValidCRC() { // the scrubber will repair it
		return &record.Corrupt{Reason: "checksum does not match"}
	}
	var skipped error
	for r, err := range b.Records(maxBatchBytes) {
		if err != nil || b.IsControl() {
			skipped = err
			break
		}
		parsed, err := logrecord.ParseRemote(r.Value)
		if err == nil {
			err = s.catalog.Apply(r.Offset, parsed)
		}
		if err != nil {
			skipped = err
		}
	}
	if skipped != nil {
		s.firstSkipped = min(s.firstSkipped, b.BaseOffset())
		j.service.o.Log.Warn("skipping invalid records of "+catalog.Topic, zap.Int32("partition", s.index), zap.Int64("offset", b.BaseOffset()), zap.Error(skipped))
	}
	s.position = b.NextOffset()
	return nil
}

// restart replaces a shard whose position the partition no longer has.
func (j *journal) restart(s *shard, logStartOffset int64) {
	position, _ := s.offsets()
	j.mu.Lock()
	defer j.mu.Unlock()
	i := slices.Index(j.shards, s)
	if i < 0 {
		return
	}
	j.shards[i] = newShard(s.index, logStartOffset)
	if position > logStartOffset { // otherwise the leader has trimmed records that this broker had yet to read
		j.service.o.Log.Error(catalog.Topic+" has lost records; the remote segments that they listed cannot be read",
			zap.Int32("partition", s.index), zap.Int64("log_start_offset", logStartOffset))
	}
}

func (s *shard) offsets() (position, loadTo int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.position, s.loadTo
}
