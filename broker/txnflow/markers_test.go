package txnflow

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/broker/delayed"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

const thisBroker, otherBroker = 1, 2

// imageWith returns metadata with one topic, whose partitions have these leaders.
func imageWith(t *testing.T, topic string, leaders ...int32) func() *metadata.Image {
	id := uuid.UUID{0: 1}
	records := []logrecord.ClusterRecord{&logrecord.TopicRecord{Name: topic, TopicID: id}}
	for i, leader := range leaders {
		records = append(records, &logrecord.PartitionRecord{
			TopicID: id, PartitionID: int32(i), Leader: leader, Replicas: []int32{leader}, ISR: []int32{leader},
			Directories: []uuid.UUID{metadata.DirectoryUnassigned},
		})
	}
	m := metadata.NewMachine(metadata.Settings{})
	for _, r := range records {
		if err := m.Replay(m.NextOffset(), r); err != nil {
			t.Fatal(err)
		}
	}
	m.Publish(metadata.NoBroker)
	return m.Image
}

// peer is the other broker. Without a response, it is unreachable.
type peer struct {
	response kmsg.Response
	asked    kmsg.Request
}

func (p *peer) Request(_ context.Context, _ metadata.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	p.asked = request
	if p.response == nil {
		return nil, io.EOF
	}
	return p.response, nil
}

// localLeader leads t-0. A marker is above the high watermark when it has been appended.
type localLeader struct {
	backend.Replica
	commits   bool
	commitErr error
	leadErr   error
}

func (localLeader) Serial() uint64 { return 1 }
func (localLeader) AppendMarker(record.Batch, partition.AppendQuery, int16, int64) (partition.AppendResult, error) {
	return partition.AppendResult{LastOffset: 7, HighWatermark: 7}, nil
}

func (localLeader) TopicID() uuid.UUID { return uuid.UUID{0: 1} }

func (localLeader) OpenTransaction(id record.ProducerID, _ record.ProducerEpoch, _ int32) (bool, int64, record.LeaderEpoch, error) {
	return id == 0, 7, 3, nil
}

func (l localLeader) EndOffsetForEpoch(_, _ record.LeaderEpoch) (partition.EpochEnd, error) {
	return partition.EpochEnd{}, l.leadErr
}

func (l localLeader) Committed(partition.AppendResult) (bool, error) { return l.commits, l.commitErr }

type localReplicas struct {
	backend.Replicas
	leader localLeader
}

func (r localReplicas) Get(topic string, index int32) (backend.Replica, error) {
	if topic != "t" || index != 0 {
		return nil, kerr.UnknownTopicOrPartition
	}
	return r.leader, nil
}

func TestCarryOut_RetriesEveryMarkerThatIsStillNeeded(t *testing.T) {
	const local, remote, deleted = 0, 1, 2 // partitions of t
	responds := func(code int16) kmsg.Response {
		topic := kmsg.WriteTxnMarkersResponseMarkerTopic{
			Topic: "t", Partitions: []kmsg.WriteTxnMarkersResponseMarkerTopicPartition{{Partition: remote, ErrorCode: code}},
		}
		return &kmsg.WriteTxnMarkersResponse{Markers: []kmsg.WriteTxnMarkersResponseMarker{{Topics: []kmsg.WriteTxnMarkersResponseMarkerTopic{topic}}}}
	}
	for name, test := range map[string]struct {
		partition int32
		leader    localLeader
		response  kmsg.Response
		wantRetry bool
	}{
		"committed":                 {partition: local, leader: localLeader{commits: true}},
		"never committed":           {partition: local, wantRetry: true},
		"deposed before the commit": {partition: local, leader: localLeader{commitErr: &partition.NotLeader{}}, wantRetry: true},
		"committed remotely":        {partition: remote, response: responds(0)},
		"an unreachable leader":     {partition: remote, wantRetry: true},
		"unknown to its new leader": {partition: remote, response: responds(kerr.UnknownTopicOrPartition.Code), wantRetry: true},
		"a later producer epoch":    {partition: remote, response: responds(kerr.InvalidProducerEpoch.Code)},
		"a later coordinator":       {partition: remote, response: responds(kerr.TransactionCoordinatorFenced.Code)},
		"a deleted partition":       {partition: deleted},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := &MarkerWriter{
				NodeID: thisBroker, Peers: &peer{response: test.response}, Replicas: localReplicas{leader: test.leader},
				Waiting: delayed.New(), Image: imageWith(t, "t", thisBroker, otherBroker), NowMs: func() int64 { return 0 }, Log: zap.NewNop(),
			}
			defer w.Waiting.Close()
			// The write to the deleted topic ends at once, and the report must still wait for the other.
			partitions := txn.Partitions{{Topic: "deleted", Partitions: []int32{0}}, {Topic: "t", Partitions: []int32{test.partition}}}
			reports := make(chan txn.Partitions, len(partitions))
			CheckedWriter{MarkerWriter: w}.CarryOut(txn.Markers{Partitions: partitions}, 0, func(retry txn.Partitions, _ []losswire.Position) { reports <- retry })
			if retry := <-reports; retry.Contains("t", test.partition) != test.wantRetry || retry.Contains("deleted", 0) {
				t.Errorf("%s: retries %+v", name, retry)
			}
		})
	}
}

func TestCarryOut_LocatesTheMarkersThatEndATransactionOfVersion1(t *testing.T) {
	local := losswire.Position{Topic: uuid.UUID{0: 1}, LeaderEpoch: 3, Offset: 7, Sequence: record.NoSequence}
	remote := losswire.Position{Topic: uuid.UUID{0: 1}, Partition: 1, LeaderEpoch: 4, Offset: 9}
	for name, test := range map[string]struct {
		markers    txn.Markers
		remoteCode int16
		want       []losswire.Position
	}{
		"both":                    {want: []losswire.Position{local, remote}},
		"a failed write":          {remoteCode: kerr.RequestTimedOut.Code, want: []losswire.Position{local}},
		"version 2":               {markers: txn.Markers{TransactionVersion: 2}, want: []losswire.Position{remote}},
		"no transaction was open": {markers: txn.Markers{Producer: machine.Producer{ID: 1}}, want: []losswire.Position{remote}},
	} {
		t.Run(name, func(t *testing.T) {
			result := kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: 1, ErrorCode: test.remoteCode}
			losswire.PutPositions(&result.UnknownTags, remote)
			response := &kmsg.WriteTxnMarkersResponse{Markers: []kmsg.WriteTxnMarkersResponseMarker{{
				Topics: []kmsg.WriteTxnMarkersResponseMarkerTopic{{Topic: "t", Partitions: []kmsg.WriteTxnMarkersResponseMarkerTopicPartition{result}}},
			}}}
			w := &MarkerWriter{
				NodeID: thisBroker, Peers: &peer{response: response}, Replicas: localReplicas{leader: localLeader{commits: true}},
				Waiting: delayed.New(), Image: imageWith(t, "t", thisBroker, otherBroker), NowMs: func() int64 { return 0 }, Log: zap.NewNop(),
			}
			defer w.Waiting.Close()
			test.markers.Partitions = txn.Partitions{{Topic: "t", Partitions: []int32{0, 1}}}
			reports := make(chan []losswire.Position, 1)
			CheckedWriter{MarkerWriter: w}.CarryOut(test.markers, 0, func(_ txn.Partitions, located []losswire.Position) { reports <- located })
			if got := <-reports; !slices.Equal(got, test.want) {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}

// dueCheck is a check of producers that has yet to run.
type dueCheck struct{ waiting []func() }

func (*dueCheck) Unchecked(string, int32, record.ProducerID) bool { return true }
func (c *dueCheck) Await(f func())                                { c.waiting = append(c.waiting, f) }

func TestWrite_OnlyACommitWaitsForTheCheck(t *testing.T) {
	for name, test := range map[string]struct {
		commit  bool
		leadErr error
		waits   int
		want    error
	}{
		"a commit":                     {commit: true, waits: 1},
		"an abort":                     {},
		"a replica that does not lead": {commit: true, leadErr: &partition.NotLeader{}, want: kerr.NotLeaderForPartition},
	} {
		t.Run(name, func(t *testing.T) {
			check := new(dueCheck)
			w := &MarkerWriter{
				Replicas: localReplicas{leader: localLeader{commits: true, leadErr: test.leadErr}},
				Waiting:  delayed.New(), NowMs: func() int64 { return 0 },
			}
			defer w.Waiting.Close()
			results := make(chan error, 1)
			CheckedWriter{w, check}.Write(&Marker{Commit: test.commit}, "t", 0, func(_ *losswire.Position, err error) { results <- err })
			if len(check.waiting) != test.waits || test.waits > 0 && len(results) > 0 {
				t.Fatalf("%d writes wait, and %d are done", len(check.waiting), len(results))
			}
			for _, f := range check.waiting {
				f()
			}
			if err := <-results; !errors.Is(err, test.want) {
				t.Errorf("got %v, want %v", err, test.want)
			}
		})
	}
}
