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

// catalogReplay is this broker's replay of __remote_log_metadata. It reads all partitions, because any of them
// may hold the records of a replica that moves here, or of a deleted topic.
//
// It shares its requests with package topiclog, through package logread, but is no topiclog.Follower:
//   - A Follower reads one partition while a caller waits. The replay polls many, with one request
//     for each leader, so that a lookup never waits.
//   - A Follower reads from the start again after a gap or a diverging epoch, and drops a failed read.
//     The replay keeps what it has applied until the partition no longer has its position.
//   - A Follower fails at a batch that it cannot decode. The replay skips it, and stops trimming there.
//   - A Follower appends only at the end that it has read. The replay's records go through Produce,
//     which a leader of any release serves.
type catalogReplay struct {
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

	// What the catalog has published, guarded by catalogReplay.mu.
	partitions map[topicpartition.Key]*catalog.Partition
	loaded     bool // position has reached loadTo
}

func newShard(index int32, position int64) *shard {
	return &shard{index: index, position: position, loadTo: -1, firstSkipped: math.MaxInt64, partitions: map[topicpartition.Key]*catalog.Partition{}}
}

// follow starts again if the topic has been created or deleted.
func (c *catalogReplay) follow(image *metadata.Image) {
	t, exists := image.Topic(catalog.Topic)
	c.mu.Lock()
	defer c.mu.Unlock()
	if exists && t.ID == c.topicID {
		return
	}
	c.topicID = uuid.Zero
	c.shards = nil
	if !exists {
		return
	}
	c.topicID = t.ID
	// Partitions that someone adds to the topic stay unused: they would move records to other shards.
	for i := range min(int32(len(t.Partitions)), c.service.o.Config().MetadataPartitions) {
		c.shards = append(c.shards, newShard(i, 0))
	}
}

func (c *catalogReplay) shardLocked(k topicpartition.Key) *shard {
	if len(c.shards) == 0 {
		return nil
	}
	return c.shards[catalog.Shard(k, int32(len(c.shards)))]
}

var noSegments = &catalog.Partition{}

// lookup returns a partition's remote segments. loaded is false while they may be incomplete.
func (c *catalogReplay) lookup(k topicpartition.Key) (p *catalog.Partition, loaded bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	s := c.shardLocked(k)
	switch {
	case s == nil:
		return noSegments, false
	case s.partitions[k] == nil:
		return noSegments, s.loaded
	}
	return s.partitions[k], s.loaded
}

// complete reports whether the topic exists and all of it has been read.
func (c *catalogReplay) complete() bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.shards) > 0 && !slices.ContainsFunc(c.shards, func(s *shard) bool { return !s.loaded })
}

// keys returns a new set of the partitions that have segments.
func (c *catalogReplay) keys() map[topicpartition.Key]bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	keys := map[topicpartition.Key]bool{}
	for _, s := range c.shards {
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
func (c *catalogReplay) routeOf(image *metadata.Image, k topicpartition.Key) (route, error) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	t, exists := image.TopicByID(c.topicID)
	s := c.shardLocked(k)
	if !exists || s == nil || t.Partitions[s.index].Leader == metadata.NoBroker {
		return route{leader: metadata.NoBroker}, errNoTopic
	}
	return route{t, t.Partitions[s.index].Leader, []*shard{s}}, nil
}

func (c *catalogReplay) leaderOf(image *metadata.Image, k topicpartition.Key) metadata.BrokerID {
	r, _ := c.routeOf(image, k) // without a route, the leader is NoBroker
	return r.leader
}

// routes returns the routes to all shards that have a leader.
func (c *catalogReplay) routes(image *metadata.Image) (all []route) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	t, exists := image.TopicByID(c.topicID)
	if !exists {
		return nil
	}
	led := map[metadata.BrokerID][]*shard{}
	for _, s := range c.shards {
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
func (c *catalogReplay) refresh(image *metadata.Image) {
	for _, r := range c.routes(image) {
		if claimed := c.beginPoll(r.leader); claimed {
			c.service.spawn(func() { c.endPoll(r, c.catchUp(c.service.ctx, r)) })
		}
	}
}

func (c *catalogReplay) beginPoll(leader metadata.BrokerID) (claimed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.polling == nil {
		c.polling = map[metadata.BrokerID]bool{}
		c.failing = map[metadata.BrokerID]bool{}
	}
	claimed = !c.polling[leader]
	c.polling[leader] = true
	return claimed
}

func (c *catalogReplay) endPoll(r route, err error) {
	c.mu.Lock()
	first := err != nil && !c.failing[r.leader]
	c.failing[r.leader] = err != nil
	delete(c.polling, r.leader)
	waiting := slices.ContainsFunc(r.shards, func(s *shard) bool { return !s.loaded })
	c.mu.Unlock()
	if first && c.service.ctx.Err() == nil {
		c.service.o.Log.Info("cannot read "+catalog.Topic+" yet; will retry", zap.Int32("leader", int32(r.leader)), zap.Error(err))
	}
	if waiting {
		c.service.refreshSoon()
	}
}

// apply replays fetched batches, of which an earlier fetch may have brought some. It reports whether the
// shard has just loaded.
func (c *catalogReplay) apply(s *shard, batches []byte) (loaded bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(batches) > 0 && err == nil {
		b, rest, partial := record.Split(batches)
		if partial != nil {
			break
		}
		batches = rest
		if b.NextOffset() > s.position {
			err = c.applyBatchLocked(s, b)
		}
	}
	published := map[topicpartition.Key]*catalog.Partition{}
	s.catalog.Publish(func(k topicpartition.Key, p *catalog.Partition) { published[k] = p })
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.Copy(s.partitions, published)
	loaded = !s.loaded && s.loadTo >= 0 && s.position >= s.loadTo
	s.loaded = s.loaded || loaded
	return loaded, err
}

// applyBatchLocked skips the records that it cannot use: any client with the right can write to the
// topic. The lock is the shard's.
func (c *catalogReplay) applyBatchLocked(s *shard, b record.Batch) error {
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
		c.service.o.Log.Warn("skipping invalid records of "+catalog.Topic, zap.Int32("partition", s.index), zap.Int64("offset", b.BaseOffset()), zap.Error(skipped))
	}
	s.position = b.NextOffset()
	return nil
}

// restart replaces a shard whose position the partition no longer has.
func (c *catalogReplay) restart(s *shard, logStartOffset int64) {
	position, _ := s.offsets()
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.shards, s)
	if i < 0 {
		return
	}
	c.shards[i] = newShard(s.index, logStartOffset)
	if position > logStartOffset { // otherwise the leader has trimmed records that this broker had yet to read
		c.service.o.Log.Error(catalog.Topic+" has lost records; the remote segments that they listed cannot be read",
			zap.Int32("partition", s.index), zap.Int64("log_start_offset", logStartOffset))
	}
}

func (s *shard) offsets() (position, loadTo int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.position, s.loadTo
}
