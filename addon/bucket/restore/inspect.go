package restore

// noderpc.Inspect: brokers describe their replicas' logs, also those of partitions without a leader.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore/logplan"
	"sluice/broker/backend"
	"sluice/broker/peer/noderpc"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/replication/replica"
)

const (
	// inspectTimeout keeps a broker that hangs from holding up a dry run.
	inspectTimeout = 5 * time.Second
	// logsPerInspection keeps a request far below its limit.
	logsPerInspection = 5000
)

type inspectRequest struct {
	Logs []logQuery `json:"logs,omitempty"`
}

type logQuery struct {
	Topic     uuid.UUID `json:"topic"`
	Partition int32     `json:"partition"`
	Sample    *int64    `json:"sample,omitempty"` // an offset whose batch the response describes
}

type inspectResponse struct {
	NowMs int64           `json:"nowMs"`
	Logs  []*inspectedLog `json:"logs"` // in the request's order; nil for one that is not open
	// Lost has the positions in Logs of the replicas that wait for a missing directory, as opposed to a failed one.
	Lost []int `json:"lost,omitempty"`
}

type inspectedLog struct {
	logplan.Log
	Sample *backup.Fingerprint `json:"sample,omitempty"`
}

// lostLog stands for the logs of inspectResponse.Lost.
var lostLog = new(inspectedLog)

// serveInspect serves noderpc.Inspect. replicas is nil unless the node is a running broker.
func serveInspect(replicas *replica.Set, request inspectRequest, nowMs int64) (inspectResponse, error) {
	if replicas == nil {
		return inspectResponse{}, kerr.BrokerNotAvailable
	}
	response := inspectResponse{NowMs: nowMs, Logs: make([]*inspectedLog, len(request.Logs))}
	for i, q := range request.Logs {
		switch r, err := replicas.GetByID(q.Topic, q.Partition); {
		case err == nil:
			response.Logs[i] = describeLog(r, q.Sample)
		case errors.As(err, new(*partition.NotLeader)):
			response.Lost = append(response.Lost, i)
		}
	}
	return response, nil
}

// describeLog reads the leader epoch first. If there is no leader in it, the offsets are then final.
func describeLog(r *replica.Replica, sample *int64) *inspectedLog {
	_, leaderEpoch := r.Leader()
	t, at := r.Tiered(), r.WholePosition()
	l := &inspectedLog{
		LeaderEpoch: leaderEpoch, Leads: t.Leads(), Incomplete: r.Incomplete() != nil,
		StartOffset: at.LogStartOffset, LocalStartOffset: min(t.Log.LocalLogStartOffset(), at.LogEndOffset), EndOffset: at.LogEndOffset,
		HighWatermark: at.HighWatermark, Epochs: t.Log.Epochs(), History: t.Log.EpochHistory(),
	}
	if sample != nil {
		l.Sample = backup.FingerprintOf(r.BatchAt(*sample))
	}
	return l
}

func senderTo(brokers backend.Peers, id metadata.BrokerID) noderpc.Sender {
	return func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		return brokers.Request(ctx, id, request)
	}
}

// PeerTime returns a broker's tier.Options.PeerTimeMs.
func PeerTime(brokers backend.Peers) func(context.Context, metadata.BrokerID) (int64, error) {
	return func(ctx context.Context, id metadata.BrokerID) (int64, error) {
		var response inspectResponse
		err := senderTo(brokers, id).CallJSON(ctx, noderpc.Inspect, inspectRequest{}, &response)
		return response.NowMs, err
	}
}

func (s *Service) inspect(ctx context.Context, id metadata.BrokerID, queries []logQuery) (logs []*inspectedLog, _ error) {
	for part := range slices.Chunk(queries, logsPerInspection) {
		bounded, cancel := context.WithTimeout(ctx, inspectTimeout)
		var response inspectResponse
		err := senderTo(s.Brokers, id).CallJSON(bounded, noderpc.Inspect, inspectRequest{part}, &response)
		cancel()
		if err != nil {
			return nil, err
		}
		if len(response.Logs) != len(part) || slices.ContainsFunc(response.Lost, func(i int) bool { return i < 0 || i >= len(part) }) {
			return nil, errors.New("the response describes other logs than the request names")
		}
		for _, i := range response.Lost {
			response.Logs[i] = lostLog
		}
		logs = append(logs, response.Logs...)
	}
	return logs, nil
}

// A view is a partition that exists, with what the store has of it.
type view struct {
	logplan.Partition
	head *backup.Head
}

// look returns a view of each head's partition, if that exists. It asks each broker once.
func (r *run) look(ctx context.Context, heads ...*backup.Head) (views []*view) {
	image := r.Image()
	asked := map[metadata.BrokerID][]*view{}
	for _, h := range heads {
		t, exists := image.TopicByID(h.Topic.ID)
		if !exists || int(h.Index) >= len(t.Partitions) {
			continue
		}
		p := &t.Partitions[h.Index]
		v := &view{head: h, Stored: storedLog(h), Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, AcceptLoss: r.Request.AcceptLoss}
		v.Mirrored = markOf(image, t.Name).Mirror != ""
		for i, id := range p.Replicas {
			broker, registered := image.Broker(id)
			live := registered && !broker.Fenced
			v.Replicas = append(v.Replicas, logplan.Replica{
				ID: id, InSync: slices.Contains(p.ISR, id), Eligible: slices.Contains(p.ELR, id), Expected: live && broker.Online(p.Directories[i]),
			})
			if live {
				asked[id] = append(asked[id], v)
			}
		}
		views = append(views, v)
	}
	var all sync.WaitGroup
	for id, views := range asked {
		all.Go(func() { r.askBroker(ctx, id, views) })
	}
	all.Wait()
	return views
}

// askBroker sets the Log of a broker's replica in each view, unless the broker fails to describe it.
func (r *run) askBroker(ctx context.Context, id metadata.BrokerID, views []*view) {
	queries := make([]logQuery, len(views))
	for i, v := range views {
		queries[i] = logQuery{Topic: v.head.Topic.ID, Partition: v.head.Index}
	}
	logs, err := r.inspect(ctx, id, queries)
	for i, v := range views {
		for j := range v.Replicas {
			switch replica := &v.Replicas[j]; {
			case replica.ID != id:
			case err == nil && logs[i] == lostLog:
				replica.Lost = !replica.Expected && v.Leader == metadata.NoBroker // or its metadata is behind
			case err == nil && logs[i] != nil && logs[i].LeaderEpoch == v.LeaderEpoch:
				replica.Log = &logs[i].Log
			}
		}
	}
}

func storedLog(h *backup.Head) logplan.Stored {
	s := logplan.Stored{
		StartOffset: h.StartOffset, EndOffset: h.EndOffset, Epochs: h.Epochs, LastEpoch: record.NoLeaderEpoch,
		Copy: h.Copy != nil, Holes: h.Missing > 0, Open: len(h.Open),
	}
	if s.Copy {
		s.LastEpoch = h.Copy.LeaderEpoch()
	} else if len(h.Epochs) > 0 {
		s.LastEpoch = h.Epochs[len(h.Epochs)-1].Epoch
	}
	return s
}

// compareContent sets Differs in the logs that the store's would replace, and in those whose catalog would get
// the store's last segment. It reads nothing for a healthy partition.
func (r *run) compareContent(ctx context.Context, v *view) error {
	f := v.Assess()
	listed := r.Tiered.Lists(v.head.Segments, v.head.EndOffset)
	for _, replica := range v.Replicas {
		if replica.Log == nil {
			continue
		}
		relation := v.Stored.Compare(replica.Log)
		replaced := relation == logplan.Behind && (f.Relation == logplan.Behind || v.Leader == metadata.NoBroker)
		adopted := relation == logplan.Holds && replica.ID == f.Best.ID && !listed
		offset, found := v.Stored.Sample(replica.Log)
		if !found || !replaced && !adopted {
			continue
		}
		logs, err := r.inspect(ctx, replica.ID, []logQuery{{v.head.Topic.ID, v.head.Index, &offset}})
		if err != nil {
			return err
		}
		if logs[0] == nil || logs[0] == lostLog {
			return errPending
		}
		replica.Log.Differs, err = v.head.Contradicts(ctx, r.Tiered.Store(), logs[0].Sample)
		if err != nil {
			return err
		}
	}
	return nil
}
