package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/fetchsession"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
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
// A follower reads to the log's end, because the high watermark waits for it. A consumer reads below
// the high watermark, so it sees no record that the next leader may lack. With read_committed it reads
// below the last stable offset, where every transaction has its outcome.
//
// Each partition is limited by its own max bytes and by the remainder of the request's, which
// fetch.max.bytes caps. The first batch is always returned whole. In a session, partitions that
// returned records move to the back.
//
// After a reset that keeps clients, a consumer skips the removed records (cleared.go). Up to
// version 11, it gets the aborted transactions in the order in which it meets them (fetch_aborted.go).
// Up to that version, and in version 12 with read_committed, it also skips the batches without records
// on which consumers fail (fetch_empty.go, fetch_omit.go).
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
	if !f.shouldWait() {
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

	image      *metadata.Image
	parts      *fetchParts // as the session's partitions, in order; nil while parked
	bytes      int64       // total size of the slices
	omissions  int         // in all parts; at most maxOmissions
	respondNow bool        // the client must act on an error, a diverging epoch or a preferred replica
	loading    bool        // some partition's records are being downloaded from tiered storage
	readable   int         // the partitions that exist and that the client may read

	position partition.FollowerFetch // backs the one query that is in progress

	watching    []watchedPart // while parked
	releaseWait func()        // nil unless the wait has reserved memory
}

func newFetchCall(h *Handlers, c *Context, request *kmsg.FetchRequest) *fetchCall {
	f := &fetchCall{handlers: h, context: c, request: request, follower: partition.NoBroker}
	f.maxBytes = min(int(request.MaxBytes), h.Config().FetchMaxBytes)
	f.minBytes = min(int(request.MinBytes), f.maxBytes)
	if id := replicaID(request); id >= 0 {
		f.follower = partition.BrokerID(id)
		f.isolation = partition.ReadLogEnd
		f.brokerEpoch = partition.AnyBrokerEpoch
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
