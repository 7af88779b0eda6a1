package fetch

import (
	"time"

	"sluice/broker/api/pipeline"
	"sluice/broker/backend"
	"sluice/broker/delayed"
	"sluice/broker/fetchsession"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

// shouldWait reports whether to park the fetch after its first read.
func (f *fetchCall) shouldWait() bool {
	satisfied := f.request.MaxWaitMillis <= 0 || f.bytes >= int64(f.minBytes)
	if satisfied || f.respondNow {
		return false
	}
	if f.readable == 0 {
		return false // no append could end the wait
	}
	unknown := len(f.parts.all) - f.readable
	return f.session.SessionID() != fetchsession.NoSession || unknown <= maxParkedUnknown
}

// maxParkedUnknown limits the unknown partitions of a parked sessionless fetch. They would take the
// memory of fetches that can get records.
const maxParkedUnknown = 1000

// watchedPart is one partition of a parked fetch.
type watchedPart struct {
	serial      delayed.Key
	replica     backend.Replica
	fetchOffset int64
	maxBytes    int64
	leaderEpoch record.LeaderEpoch
	available   int64
}

func newWatchedPart(p *fetchsession.Partition, replica backend.Replica) watchedPart {
	return watchedPart{
		serial: delayed.Key(replica.Serial()), replica: replica, fetchOffset: p.ReadOffset(),
		maxBytes: int64(p.MaxBytes), leaderEpoch: record.LeaderEpoch(p.LeaderEpoch),
	}
}

// wait returns the operation to park and its keys.
func (f *fetchCall) wait() (delayed.Operation, []delayed.Key) {
	if f.session.Incremental() {
		return f.waitIncremental()
	}
	f.watching = make([]watchedPart, 0, f.readable)
	keys := make([]delayed.Key, 0, f.readable)
	for i := range f.parts.all {
		part := &f.parts.all[i]
		if part.replica == nil {
			continue
		}
		w := newWatchedPart(part.partition, part.replica)
		f.watching = append(f.watching, w)
		keys = append(keys, w.serial)
	}
	return f, keys
}

func (f *fetchCall) park() pipeline.Reply {
	if reserved := f.reserveWait(); !reserved {
		if f.isLegacy() {
			return f.finishLegacy(false)
		}
		return f.finish()
	}
	operation, keys := f.wait()
	maxWait := f.maxWait()
	f.parts.free()
	f.parts = nil
	f.session.Leave()
	f.request.Topics, f.request.ForgottenTopics = nil, nil // not covered by the memory budget while parked
	f.context.Release()
	f.handler.Waiting.Park(f.context, operation, keys, maxWait)
	return pipeline.Later
}

// Ready implements delayed.Operation.
func (f *fetchCall) Ready(key delayed.Key) bool {
	if key == delayed.AnyKey && f.handler.Stopping() {
		return true
	}
	total := int64(0)
	for i := range f.watching {
		w := &f.watching[i]
		if key == delayed.AnyKey || key == w.serial {
			if f.refresh(w) {
				return true
			}
		}
		total += w.available
	}
	return total >= int64(f.minBytes)
}

// refresh updates the bytes available in a partition and reports whether the fetch must complete
// regardless of min_bytes.
func (f *fetchCall) refresh(w *watchedPart) (now bool) {
	waiting := partition.ReadQuery{Offset: w.fetchOffset, LeaderEpoch: w.leaderEpoch, Isolation: f.isolation, AnyReplica: f.anyReplica}
	waiting.Delayed, waiting.MaxBytes, waiting.AtLeastOne = true, int(w.maxBytes), true
	waiting.Follower = f.followerAt(w.fetchOffset, record.NoOffset)
	end, err := w.replica.Readable(waiting)
	switch {
	case err != nil || w.fetchOffset > end && w.beyondLog(waiting):
		// The leader has changed or the log has shrunk, for example. The final read tells the client.
		return true
	case w.fetchOffset >= end:
		w.available = 0
		return false
	case f.minBytes <= 1:
		return true
	}
	// Only a read gives the byte count. If it stops short of the end, the offset is in an older
	// segment and the fetch completes immediately.
	query := partition.ReadQuery{
		Offset: w.fetchOffset, MaxBytes: int(max(0, w.maxBytes)), LeaderEpoch: w.leaderEpoch, LastFetchedEpoch: record.NoLeaderEpoch,
		Isolation: f.isolation, AnyReplica: f.anyReplica,
	}
	_, slice, err := w.replica.Read(query)
	if err != nil || slice.Remote() != nil {
		return true
	}
	defer slice.Close()
	query.Offset = end - 1
	_, last, err := w.replica.Read(query)
	if err != nil {
		return true
	}
	defer last.Close()
	w.available = min(max(slice.Bytes, 0), w.maxBytes)
	return slice.File != nil && last.File != nil && slice.File.Name() != last.File.Name()
}

// beyondLog reports whether the fetch offset is out of range. One that is only above the last stable
// offset, or above a new leader's high watermark, must wait, or its consumer would poll in a busy loop.
func (w *watchedPart) beyondLog(q partition.ReadQuery) bool {
	q.Isolation = partition.ReadLogEnd
	logEnd, err := w.replica.Readable(q)
	return err != nil || w.fetchOffset > logEnd
}

// Finish implements delayed.Operation.
func (f *fetchCall) Finish(o delayed.Outcome) {
	f.watching = nil
	if f.releaseWait != nil {
		defer f.releaseWait()
	}
	if o == delayed.Cancelled && f.context.Err() != nil {
		f.context.Complete(pipeline.Hangup("client disconnected")) // skip the read
		return
	}
	if !f.session.Enter() {
		f.context.Complete(f.sessionError(fetchsession.ErrInvalidEpoch, f.session.SessionID()))
		return
	}
	f.context.NowMs = f.handler.NowMs()
	f.read()
	if f.isLegacy() {
		f.finishLegacyLater()
		return
	}
	f.context.Complete(f.finish())
}

const (
	// uncountedPartitions of a waiting fetch are part of its connection's memory.
	uncountedPartitions = 8
	// maxFetchPause is the clients' default fetch.max.wait.ms.
	maxFetchPause = 500 * time.Millisecond
)

// reserveWait reports whether there is memory for the fetch to wait. Without it, the connection pauses
// after an immediate response, or the consumer would poll in a busy loop.
func (f *fetchCall) reserveWait() bool {
	// Replication must not depend on clients, and a session is counted already.
	if f.follower != partition.NoBroker || f.session.Incremental() || len(f.parts.all) <= uncountedPartitions {
		return true
	}
	if !f.context.HasConnection() { // it has no connection to pause
		return true
	}
	pool := f.context.OwnPart(f.handler.WaitingMemory)
	bytes := pipeline.WaitingBytes(len(f.parts.all))
	if reserved := pool.TryReserve(bytes); !reserved {
		f.context.Request.Conn.Mute(min(pipeline.Milliseconds(f.request.MaxWaitMillis), maxFetchPause))
		return false
	}
	f.releaseWait = func() { pool.Release(bytes) }
	return true
}
