package api

import (
	"errors"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/delayed"
	"sluice/broker/fetchsession"
	"sluice/internal/broker/backend"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/partlog"
)

// Fetch, versions 0 to 18. Controllers serve it from version 4.
//
//	0   message sets, which are converted from batches (legacy_fetch.go)
//	4   isolation level, last stable offset and aborted transactions
//	5   log start offset
//	6   KAFKA_STORAGE_ERROR (older versions see NOT_LEADER_OR_FOLLOWER in its place)
//	7   incremental sessions (KIP-227)
//	9   current leader epoch (KIP-320)
//	10  zstd (older versions get it too, as in Kafka 4)
//	11  rack and preferred replica (KIP-392)
//	12  flexible; last fetched epoch and diverging epoch (KIP-595)
//	13  topic ids instead of names (KIP-516)
//	15  replica state (KIP-903)
//	16  current leader and its endpoint (KIP-951)
//	17  replica directory id (KIP-853)
//	18  high watermark of the fetcher (KIP-1166)
//
// The response consists of encoded bytes and file ranges, so records are not copied while the
// descriptor budget lasts (partlog.Slice.Keep). It is immediate if min_bytes are available, a read
// failed, or max_wait_ms is 0. Otherwise the request is parked, and completes on the goroutine that
// advances a partition's high watermark.
//
// Each partition is limited by its own max bytes and by the remainder of the request's, which
// fetch.max.bytes caps. The first batch is always returned whole. In a session, partitions that
// returned records move to the back.
//
// After a reset that keeps clients, a consumer skips the removed records (cleared.go).
//
// Offloaded records come from the cache of tiered storage (fetch_remote.go). A follower gets
// OFFSET_MOVED_TO_TIERED_STORAGE for them.
//
// Differences from Apache Kafka: total session memory is limited, and beyond the limit clients get
// no session. A sessionless request does not wait if it has more than 1,000 unknown partitions, or
// there is no memory for the wait (waiting_memory.go).

// fetchMetadata serves the followers and observers of the metadata quorum.
func (h *Handlers) fetchMetadata(c *Context, request *kmsg.FetchRequest) Reply {
	return h.inQuorum(c, request)
}

func (h *Handlers) fetch(c *Context, request *kmsg.FetchRequest) Reply {
	f := newFetchCall(h, c, request)
	f.limitToQuota()
	if request.IsolationLevel < int8(partition.ReadUncommitted) || request.IsolationLevel > int8(partition.ReadCommitted) {
		return f.refuse(kerr.UnknownServerError)
	}
	session, err := h.Sessions.Begin(sessionRequest(request), c.NowMs)
	if err != nil {
		return f.sessionError(err, fetchsession.NoSession)
	}
	f.session = session
	if !session.Enter() {
		return f.sessionError(fetchsession.ErrInvalidEpoch, session.SessionID())
	}
	if f.follower == partition.NoBroker && session.Len() > fewParts && !c.charge(0) {
		session.Leave() // a tiny request can produce a response for the whole session
		return Hangup("large fetch session while responses use too much memory (queued.max.request.bytes)")
	}
	f.read()
	f.noteFetched()
	f.extendForRemote()
	if f.respondsNow() {
		if f.isLegacy() {
			return f.finishLegacy(true)
		}
		return f.finish()
	}
	return f.park()
}

// Replica ids of non-replicas. Any replica serves a debugger, such as Kafka's replica verification
// tool.
const (
	consumer = -1
	debugger = -2
)

// fetchCall is one Fetch request being served.
type fetchCall struct {
	handlers *Handlers
	context  *Context
	request  *kmsg.FetchRequest
	session  *fetchsession.Fetch
	access   fetchAccess

	follower           partition.BrokerID // partition.NoBroker for consumers
	brokerEpoch        partition.BrokerEpoch
	anyReplica         bool // a follower may serve this consumer
	isolation          partition.Isolation
	minBytes, maxBytes int

	image   *metadata.Image
	parts   *fetchParts // as the session's partitions, in order; nil while parked
	bytes   int64       // total size of the slices
	failed  bool        // respond now: an error, a diverging epoch or a preferred replica
	loading bool        // some partition's records are being downloaded from tiered storage
	readers int         // number of readable partitions

	position partition.FollowerFetch // backs the one query that is in progress

	watching    []watchedPart // while parked
	releaseWait func()        // nil unless the wait has reserved memory
}

// fetchPart is the result of reading one partition.
type fetchPart struct {
	partition *fetchsession.Partition
	replica   backend.Replica // nil if there is none
	code      int16
	result    partition.ReadResult
	slice     partlog.Slice
	bridge    record.Batch         // sent instead of an empty slice; see bridgeCleared
	preferred partition.BrokerID   // preferred read replica, or partition.NoBroker
	leader    *partition.NotLeader // leader hint for a leadership error
	aborted   []partlog.AbortedTransaction
	committed bool // encode aborted even if empty; Kafka does so for unknown partitions too
}

func newFetchCall(h *Handlers, c *Context, request *kmsg.FetchRequest) *fetchCall {
	f := &fetchCall{handlers: h, context: c, request: request, follower: partition.NoBroker}
	f.maxBytes = min(int(request.MaxBytes), h.Config().FetchMaxBytes)
	f.minBytes = min(int(request.MinBytes), f.maxBytes)
	if id := replicaID(request); id >= 0 {
		f.follower, f.isolation, f.brokerEpoch = partition.BrokerID(id), partition.ReadLogEnd, partition.AnyBrokerEpoch
		if request.Version >= 15 {
			f.brokerEpoch = partition.BrokerEpoch(request.ReplicaState.Epoch)
		}
		return f
	}
	f.anyReplica = c.Version >= 11
	if request.IsolationLevel == int8(partition.ReadCommitted) {
		f.isolation = partition.ReadCommitted
	}
	return f
}

func replicaID(request *kmsg.FetchRequest) int32 {
	if request.Version >= 15 {
		return request.ReplicaState.ID
	}
	return request.ReplicaID
}

// sessionRequest extracts the session update. The result outlives the request, so it does not alias
// the frame.
func sessionRequest(request *kmsg.FetchRequest) fetchsession.Request {
	q := fetchsession.Request{
		SessionID: request.SessionID, Epoch: request.SessionEpoch,
		TopicIDs: request.Version >= 13, Follower: replicaID(request) >= 0,
	}
	count := 0
	for i := range request.Topics {
		count += len(request.Topics[i].Partitions)
	}
	if count > 0 {
		q.Partitions = make([]*fetchsession.Partition, 0, count)
	}
	asked := make([]fetchsession.Partition, count)
	for i := range request.Topics {
		t := &request.Topics[i]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			asked[0] = fetchsession.Partition{
				Key: fetchsession.Key{TopicID: t.TopicID, Topic: t.Topic, Index: p.Partition}, Topic: t.Topic,
				FetchOffset: p.FetchOffset, LogStartOffset: p.LogStartOffset, MaxBytes: p.PartitionMaxBytes,
				LeaderEpoch: orNoEpoch(p.CurrentLeaderEpoch), LastFetchedEpoch: orNoEpoch(p.LastFetchedEpoch),
			}
			q.Partitions = append(q.Partitions, &asked[0])
			asked = asked[1:]
		}
	}
	for i := range request.ForgottenTopics {
		t := &request.ForgottenTopics[i]
		for _, index := range t.Partitions {
			q.Forget = append(q.Forget, fetchsession.Key{TopicID: t.TopicID, Topic: t.Topic, Index: index})
		}
	}
	return q
}

// orNoEpoch maps every negative leader epoch to NoLeaderEpoch.
func orNoEpoch(epoch int32) int32 { return max(epoch, int32(record.NoLeaderEpoch)) }

// read reads the pending partitions. It is called between Enter and Leave or Finish.
func (f *fetchCall) read() {
	f.image = f.handlers.Controller.Image()
	partitions := f.pending()
	f.parts = newFetchParts(len(partitions))
	f.bytes, f.failed, f.readers = 0, false, f.session.Len()-len(partitions)
	f.loading = false
	left := int64(f.maxBytes)
	for i, p := range partitions {
		part := &f.parts.all[i]
		part.preferred = partition.NoBroker
		part.partition = p
		if f.find(part) {
			f.readPart(part, min(left, int64(p.MaxBytes)))
		}
		left = max(0, left-part.slice.Bytes)
	}
}

// fetchParts holds the results of one read. It is pooled because it dominates the allocations of a
// fetch with many partitions.
type fetchParts struct {
	all      []fetchPart
	included []*fetchPart // the parts in the response
}

var fetchPartsPool = sync.Pool{New: func() any { return new(fetchParts) }}

func newFetchParts(count int) *fetchParts {
	p := fetchPartsPool.Get().(*fetchParts)
	p.all = slices.Grow(p.all, count)[:count]
	return p
}

// free closes the slices and returns p to the pool.
func (p *fetchParts) free() {
	for i := range p.all {
		p.all[i].slice.Close()
	}
	clear(p.all)
	clear(p.included)
	p.all, p.included = p.all[:0], p.included[:0]
	fetchPartsPool.Put(p)
}

// found is a partition lookup that the session caches between fetches.
type found struct {
	offset  int64 // of the image in which it was looked up; an idle partition must not pin the image
	replica backend.Replica
}

// find looks up a partition's replica. As in Kafka, an unknown topic or partition does not end the
// wait, but an error on an existing one does.
func (f *fetchCall) find(part *fetchPart) bool {
	if !f.authorized(part) {
		return false
	}
	p := part.partition
	known, ok := p.Handle.(*found)
	if ok && known.offset == f.image.Offset() {
		f.readers++
		part.replica = known.replica
		return true
	}
	if p.Topic == "" && f.context.Version >= 13 {
		t, ok := f.image.TopicByID(p.Key.TopicID)
		if !ok {
			part.code, part.committed = kerr.UnknownTopicID.Code, true
			return false
		}
		p.Topic = t.Name
	}
	t, ok := f.image.Topic(p.Topic)
	if !ok || p.Key.Index < 0 || int(p.Key.Index) >= len(t.Partitions) {
		part.code, part.committed = kerr.UnknownTopicOrPartition.Code, true
		return false
	}
	f.readers++
	replica, err := f.handlers.Replicas.Get(p.Topic, p.Key.Index)
	if err == nil && !p.Key.TopicID.IsZero() && replica.TopicID() != p.Key.TopicID {
		err = kerr.InconsistentTopicID
	}
	if err != nil {
		f.fail(part, err)
		return false
	}
	if known == nil {
		known = new(found)
		p.Handle = known
	}
	known.offset, known.replica = f.image.Offset(), replica
	part.replica = replica
	return true
}

// readPart reads one partition. The response's first batch may exceed limit. A negative limit is an
// error only if records are available.
func (f *fetchCall) readPart(part *fetchPart, limit int64) {
	p := part.partition
	q := partition.ReadQuery{
		Offset:   p.FetchOffset,
		MaxBytes: int(max(0, limit)), AtLeastOne: f.bytes == 0 || limit < 0,
		LeaderEpoch: record.LeaderEpoch(p.LeaderEpoch), LastFetchedEpoch: record.LeaderEpoch(p.LastFetchedEpoch),
		Isolation: f.isolation, AnyReplica: f.anyReplica,
	}
	q.Follower = f.followerAt(p.FetchOffset, p.LogStartOffset)
	part.preferred = f.preferredReplica(part)
	if part.preferred != partition.NoBroker {
		q.MaxBytes, q.AtLeastOne, f.failed = 0, false, true // redirect without records
	}
	f.watch(part, &q)
	var err error
	p.ResumedAt = 0
	part.result, part.slice, err = part.replica.Read(q)
	if err != nil {
		err = f.readPastCleared(part, q, err)
	}
	if err != nil && errors.As(err, new(*partition.Loading)) {
		f.loading = true
		err = nil
	}
	if err == nil && limit < 0 && part.slice.FirstBatchBytes > 0 {
		err = kerr.UnknownServerError
	}
	if part.slice.Bytes < part.slice.FirstBatchBytes { // return nothing rather than a partial batch
		part.slice.Close()
		part.slice = partlog.Slice{}
	}
	if err == nil && f.isolation == partition.ReadCommitted && part.result.Diverging == nil {
		part.committed = true
		if part.slice.Bytes > 0 {
			part.aborted, err = abortedIn(part)
		}
	}
	if err != nil {
		f.fail(part, err)
		return
	}
	f.failed = f.failed || part.result.Diverging != nil
	f.bytes += part.slice.Bytes
	part.slice.Keep()
}

// followerAt returns the follower's part of a query, or nil for a consumer. It is valid until the next call.
func (f *fetchCall) followerAt(fetchOffset, logStartOffset int64) *partition.FollowerFetch {
	if f.follower == partition.NoBroker {
		return nil
	}
	f.position = partition.FollowerFetch{
		Broker: f.follower, BrokerEpoch: f.brokerEpoch, FetchOffset: fetchOffset, LogStartOffset: logStartOffset, NowMs: f.context.NowMs,
	}
	return &f.position
}

// abortedIn lists the aborted transactions that overlap a part. It looks up the slice's end offset
// only if the log has any, which is rare.
func abortedIn(part *fetchPart) ([]partlog.AbortedTransaction, error) {
	if remote := part.slice.Remote(); remote != nil {
		return remote.Aborted, nil
	}
	fetchOffset := part.slice.FetchOffset
	if !part.replica.HasAborted(fetchOffset) {
		return nil, nil
	}
	end, err := part.slice.UpperBound()
	if err != nil {
		return nil, err
	}
	return part.replica.AbortedTransactions(fetchOffset, min(end, part.result.LastStableOffset))
}

// fail replaces a partition's result with an error.
func (f *fetchCall) fail(part *fetchPart, err error) {
	part.slice.Close()
	part.slice, part.replica, part.committed, part.preferred = partlog.Slice{}, nil, false, partition.NoBroker
	part.partition.Handle = nil // invalidate the cached lookup
	f.failed = true
	part.code = f.context.code(err)
	if part.code == kerr.KafkaStorageError.Code && f.context.Version <= 5 {
		part.code = kerr.NotLeaderForPartition.Code
	}
	switch e := err.(type) {
	case *partition.NotLeader:
		part.leader = e
	case *partition.FencedLeaderEpoch:
		part.leader = &partition.NotLeader{LeaderID: f.leaderOf(part.partition), LeaderEpoch: e.Current}
	}
}

// leaderOf returns a partition's leader according to the metadata image.
func (f *fetchCall) leaderOf(p *fetchsession.Partition) partition.BrokerID {
	if t, ok := f.image.Topic(p.Topic); ok && int(p.Key.Index) < len(t.Partitions) {
		return partition.BrokerID(t.Partitions[p.Key.Index].Leader)
	}
	return partition.NoBroker
}

func (f *fetchCall) respondsNow() bool {
	return f.request.MaxWaitMillis <= 0 || f.readers == 0 || f.failed || f.bytes >= int64(f.minBytes) ||
		f.session.SessionID() == fetchsession.NoSession && len(f.parts.all)-f.readers > maxParkedUnknown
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
	f.watching = make([]watchedPart, 0, f.readers)
	keys := make([]delayed.Key, 0, f.readers)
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

func (f *fetchCall) park() Reply {
	if reserved := f.reserveWait(); !reserved {
		if f.isLegacy() {
			return f.finishLegacy(false)
		}
		return f.finish()
	}
	operation, keys := f.wait()
	f.parts.free()
	f.parts = nil
	f.session.Leave()
	f.request.Topics, f.request.ForgottenTopics = nil, nil // not covered by the memory budget while parked
	f.context.release()
	f.handlers.Waiting.Park(f.context, operation, keys, milliseconds(f.request.MaxWaitMillis))
	return pendingReply
}

// Ready implements delayed.Operation.
func (f *fetchCall) Ready(key delayed.Key) bool {
	if key == delayed.AnyKey && f.handlers.stopping.Load() {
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
	case err != nil || w.fetchOffset > end:
		return true
	case w.fetchOffset == end:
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

// Finish implements delayed.Operation.
func (f *fetchCall) Finish(o delayed.Outcome) {
	f.watching = nil
	if f.releaseWait != nil {
		defer f.releaseWait()
	}
	if o == delayed.Cancelled && f.context.Err() != nil {
		f.context.complete(Hangup("client disconnected")) // skip the read
		return
	}
	if !f.session.Enter() {
		f.context.complete(f.sessionError(fetchsession.ErrInvalidEpoch, f.session.SessionID()))
		return
	}
	f.context.NowMs = f.handlers.NowMs()
	f.read()
	if f.isLegacy() {
		f.finishLegacyLater()
		return
	}
	f.context.complete(f.finish())
}
