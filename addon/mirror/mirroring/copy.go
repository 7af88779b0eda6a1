package mirroring

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"sluice/addon/mirror/cursor"
	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/protocol/ext/idepoch"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/replica"
)

const (
	// longSilence is the time without a response after which a connection may have been replaced unnoticed.
	// The time for which the source throttles the mirror does not count.
	longSilence = 10 * time.Second
	// windowBytes limits how far a leader runs ahead of its followers, which a fast source would otherwise
	// push out of the ISR. A new window opens once the one before the current one is committed.
	windowBytes = 16 << 20
)

// partitionCopy is a mirrored partition during one leader epoch of this broker. Its own fields are
// constant, apart from claimed. Its two parts have different guards; see copier.
type partitionCopy struct {
	topicpartition.Key
	name    string
	epoch   record.LeaderEpoch
	replica *replica.Replica

	// claimed means that stored has been read, and that no earlier leader can change it. Only the copier's own
	// goroutine changes it, and no fetcher takes a copy without it.
	claimed bool

	sharedState
	ownedState
}

// sharedState is what any goroutine may use while it holds the copier's mutex.
type sharedState struct {
	mark      mirror.Mark
	taken     bool          // a goroutine owns the ownedState
	route     *route        // nil until the source's metadata has been read after the last failure
	failures  int           // in a row
	failedAt  int64         // the log's end at the last one
	retryAt   time.Duration // after a failure
	condition status.Condition
	// failingSince is when condition became a failed one. It means nothing in other states.
	failingSince time.Duration
	sourceEnd    int64           // the source's last known high watermark, or -1
	shown        cursor.Progress // stored.Progress as of the last release
}

// ownedState is what only the goroutine that has taken the copy may use. It needs no mutex.
type ownedState struct {
	stored     storedPartition // as in the table, apart from a later CaughtUpMs
	savedMs    int64           // the CaughtUpMs in the table
	unsure     bool            // a write has failed, so the table may differ from stored
	cursor     *cursor.Cursor  // nil until prepare, and after any failure; the next one checks the log again
	doubted    logEnd          // doubtfulEnd when the cursor was made
	answeredAt time.Duration   // of the cursor's last response
	// sawDamage is set for good once the log has refused a damaged batch, so that the next cursors halt before it.
	sawDamage bool
	// sourceConfigs are the topic's, as in the table at the last write. It is nil until they are known.
	sourceConfigs map[string]string
	// sourceRetention is as the source has described it, and may be used until describedUntil.
	sourceRetention cursor.Retention
	describedUntil  time.Duration
	// neededFrom is the first offset that a queue of this cluster needed then. It is valid as long.
	neededFrom int64
	window     struct {
		bytes int   // appended since it began
		from  int64 // the log's end when it began
	}
}

// route is where the source has a partition.
type route struct {
	connection connectionID
	epoch      int32     // -1 if the source does not tell
	topic      uuid.UUID // zero if the source does not tell
}

// prepare makes sure that the copy has a cursor that may be believed.
func (c *partitionCopy) prepare(d *definition.Definition, now time.Duration, nowMs int64) error {
	if c.cursor != nil && now-c.answeredAt < longSilence {
		return nil
	}
	policy := c.retention()
	log := cursor.Log{
		Start: c.replica.LogStartOffset(), End: c.replica.LogEndOffset(), DeleteRetentionMs: c.deleteRetentionMs(),
		SourceLeader: fmt.Sprintf("%d/%d", c.route.connection.broker, c.route.epoch), OnlyCompacted: policy.Compact && !policy.Delete,
	}
	c.doubted = c.doubtfulEnd()
	var err error
	log.Last, err = c.lastBatch()
	if err != nil {
		return err
	}
	log.Producers, err = c.replica.ActiveProducers(nowMs)
	if err != nil {
		return err
	}
	rules := cursor.Rules{
		Partition: fmt.Sprint(c.Key), StartMs: d.Spec.StartMs, Accepted: d.Accepted,
		FollowPurges: d.Spec.FollowPurges, Checksums: c.sawDamage,
	}
	c.cursor = cursor.New(c.stored.Progress, log, rules)
	c.answeredAt = now
	return nil
}

// deleteRetentionMs returns how long the source can be relied on to keep tombstones, or -1 if neither side
// compacts. The local value follows the source's soonest, but the operator may have replaced it.
func (c *partitionCopy) deleteRetentionMs() int64 {
	const kafkaDefaultMs = 86_400_000
	local := c.replica.DeleteRetentionMs()
	if !strings.Contains(c.sourceConfigs["cleanup.policy"], "compact") {
		return local
	}
	source, err := strconv.ParseInt(c.sourceConfigs["delete.retention.ms"], 10, 64)
	if err != nil { // the table leaves out the default
		source = kafkaDefaultMs
	}
	if local < 0 {
		return source
	}
	return min(local, source)
}

// hasRoom reports whether the followers are close enough for another append.
func (c *partitionCopy) hasRoom() bool {
	if c.window.bytes >= windowBytes && c.replica.HighWatermark() >= c.window.from {
		c.window.bytes = 0
		c.window.from = c.replica.LogEndOffset()
	}
	return c.window.bytes < windowBytes
}

// needsSaving reports whether the cursor's progress must be stored before its batches are appended. The time
// of catching up is stored just often enough that the next leader suspects no missed tombstones.
func (c *partitionCopy) needsSaving() bool {
	const shortestMs, longestMs = 1000, 600_000
	intervalMs := int64(longestMs)
	if retention := c.deleteRetentionMs(); retention >= 0 {
		intervalMs = min(max(retention/4, shortestMs), longestMs)
	}
	return c.unsure || c.cursor.Changed || c.compared() != c.stored.Compared || c.cursor.CaughtUpMs-c.savedMs >= intervalMs
}

// append adds the cursor's batches to the log.
func (c *partitionCopy) append(batches []byte, nowMs int64) error {
	if len(batches) > 0 {
		if err := c.replica.AppendCopied(batches, c.epoch, nowMs); err != nil {
			c.sawDamage = c.sawDamage || errors.As(err, new(*record.Corrupt))
			return err
		}
		c.window.bytes += len(batches)
	}
	c.stored.CaughtUpMs = c.cursor.CaughtUpMs
	return nil
}

// advanceStart deletes the empty batches before the first copied record, and follows purges.
func (c *partitionCopy) advanceStart(now time.Duration) error {
	var start int64
	if c.stored.Begun && c.stored.Restart() == 0 { // a queue here may need the records before a restart
		start = c.stored.Start
	}
	if now < c.describedUntil {
		start = max(start, min(c.followTo(), c.neededFrom))
	}
	if start == 0 { // spares most partitions the replica's lock in each round
		return nil
	}
	start = min(start, c.replica.HighWatermark())
	if start <= c.replica.LogStartOffset() {
		return nil
	}
	return c.replica.BeginCopyAt(start, c.epoch)
}

// followTo returns the offset up to which the copy follows the source's deletions. No job counts as
// finished on a copy, so its log would keep the expired ones for ever.
func (c *partitionCopy) followTo() int64 {
	return max(c.cursor.Restart(), c.cursor.PurgeTo(c.retention(), c.sourceRetention), c.cursor.ExpireTo(c.replica.ExpiredTo()))
}

func (c *partitionCopy) retention() cursor.Retention {
	log := c.replica.LogConfig()
	return cursor.Retention{Delete: log.Delete, Compact: log.Compact, Ms: log.RetentionMs, Bytes: log.RetentionBytes}
}

// seal takes the next step towards a writable partition, and reports whether stored has changed.
func (c *partitionCopy) seal(sourceEnd, nowMs int64) (changed bool, _ error) {
	view := c.sealView()
	switch view.Next() {
	case cursor.StoreEnd:
		return c.noteStopPoint(view.LogEnd, sourceEnd, nowMs)
	case cursor.EndProducers:
		if err := c.endProducers(nowMs); err != nil {
			return false, err
		}
		c.stored.Stop.Markers = c.replica.LogEndOffset() - c.stored.Stop.End
		c.stored.Sealed = c.sealView().Committed()
		return c.stored.Sealed, nil
	}
	return false, nil
}

// endProducers leaves dead letters without a marker, which their queue would count as one more. The
// brokers write them without a producer ID, so there is nothing to end unless a client has written too.
func (c *partitionCopy) endProducers(nowMs int64) error {
	producers, err := c.replica.ActiveProducers(nowMs)
	if err != nil || len(producers) == 0 && plan.HoldsDeadLetters(c.sourceConfigs) {
		return err
	}
	return c.replica.EndProducers(c.epoch, nowMs)
}

func (c *partitionCopy) sealView() cursor.Seal {
	return cursor.Seal{LogEnd: c.replica.LogEndOffset(), HighWatermark: c.replica.HighWatermark(), EndStored: c.stored.Stop != nil, Sealed: c.stored.Sealed}
}

func (c *partitionCopy) noteStopPoint(end, sourceEnd, nowMs int64) (changed bool, _ error) {
	producers, err := c.replica.ActiveProducers(nowMs)
	if err != nil {
		return false, err
	}
	c.stored.Stop = &stopPoint{End: end, SourceEnd: sourceEnd}
	for _, p := range producers {
		if p.CurrentTxnFirstOffset >= 0 {
			c.stored.Stop.Aborted++
		}
		if id := int64(p.ProducerID); idepoch.Issued(id) {
			c.stored.Stop.HighestProducerID = max(c.stored.Stop.HighestProducerID, id)
		}
	}
	return true, nil
}

// reportLocked describes the copy. The caller holds the copier's mutex.
func (c *partitionCopy) reportLocked(goal mirror.Goal, nowMs int64) status.Partition {
	p := status.Partition{
		Topic: c.name, Index: c.Index, LeaderEpoch: int32(c.epoch), Condition: c.condition,
		End: c.replica.HighWatermark(), SourceEnd: c.sourceEnd, Skipped: c.shown.Skipped,
	}
	p.LagRecords = max(0, p.SourceEnd-max(p.End, c.shown.Start))
	switch {
	case c.mark.Again:
		p.Condition = status.Starting.Because("the mirror empties the topic's outdated partitions, to copy them again")
	case c.mark.Phase == mirror.Rewinding:
		p.Condition = status.Starting.Because("the replicas discard what the source lacks")
	case c.mark.Phase == mirror.Sealing && p.State != status.Blocked:
		p.Condition = status.Condition{State: status.Stopping}
	case goal == mirror.Pause && c.shown.Diverged == "":
		p.Condition = status.Condition{State: status.Paused}
	}
	// A source without new records confirms that after each wait. A silent one may have any number.
	since := max(0, nowMs-c.shown.CaughtUpMs)
	current := p.State == status.Running && p.LagRecords == 0 && since < 4*longWait.Milliseconds()
	if c.shown.CaughtUpMs > 0 && !current && p.State != status.Deleted {
		p.LagMs = since
	}
	return p
}
