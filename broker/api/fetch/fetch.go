package fetch

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/api/pipeline"
	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/delayed"
	"sluice/broker/fetchsession"
	"sluice/broker/metrics"
	"sluice/broker/testhook/cleared"
	"sluice/internal/memory"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// Handler serves Fetch on a broker. All its fields are required.
type Handler struct {
	NodeID metadata.BrokerID
	Log    *zap.Logger
	NowMs  func() int64
	Config func() *config.Broker
	Image  func() *metadata.Image
	// These are the methods of pipeline.Node.
	TopicLabel func(name string, id [16]byte) string
	Traffic    func(topic string) *metrics.Topic

	Stopping      func() bool // no fetch waits once it is true
	Replicas      backend.Replicas
	Waiting       *delayed.Purgatory
	WaitingMemory *memory.Pool // of the requests in Waiting
	Sessions      *fetchsession.Cache
	OffsetChecks  backend.OffsetChecks // hold consumers back while a new leader looks for a loss
	Cleared       *cleared.Set         // of the test controls
}

// Serve responds with records, now or after a wait for them.
func (h *Handler) Serve(c *pipeline.Context, request *kmsg.FetchRequest) pipeline.Reply {
	f := newFetchCall(h, c, request)
	f.maxBytes = c.FetchAllowance(f.maxBytes, f.follower != partition.NoBroker)
	f.minBytes = min(int(request.MinBytes), f.maxBytes)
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
	if f.follower == partition.NoBroker && session.Len() > pipeline.FewParts && !c.Charge(0) {
		session.Leave() // a tiny request can produce a response for the whole session
		return pipeline.Hangup("large fetch session while responses use too much memory (queued.max.request.bytes)")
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
	ConsumerID = -1
	DebuggerID = -2
)

// fetchCall is one Fetch request being served.
type fetchCall struct {
	handler *Handler
	context *pipeline.Context
	request *kmsg.FetchRequest
	session *fetchsession.Fetch
	access  fetchAccess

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

func newFetchCall(h *Handler, c *pipeline.Context, request *kmsg.FetchRequest) *fetchCall {
	f := &fetchCall{handler: h, context: c, request: request, follower: partition.NoBroker}
	f.maxBytes = min(int(request.MaxBytes), h.Config().FetchMaxBytes)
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
			if q.Follower {
				asked[0].History = losswire.GetHistory(&p.UnknownTags)
				asked[0].Unsynced = unsyncedOf(p)
				asked[0].FetchOffset += asked[0].Unsynced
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

// unsyncedOf returns how many offsets a follower's log has beyond its fetch offset; see partition.LogEndTag.
func unsyncedOf(p *kmsg.FetchRequestTopicPartition) (offsets int64) {
	p.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == partition.LogEndTag && len(value) == 8 && p.FetchOffset >= 0 {
			offsets = max(int64(binary.BigEndian.Uint64(value)), p.FetchOffset) - p.FetchOffset
		}
	})
	return offsets
}

// orNoEpoch maps every negative leader epoch to NoLeaderEpoch.
func orNoEpoch(epoch int32) int32 { return max(epoch, int32(record.NoLeaderEpoch)) }
