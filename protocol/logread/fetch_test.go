package logread_test

import (
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logread"
	"sluice/protocol/record"
)

func wanted(partition int32, offset int64, maxBytes, leaderEpoch, lastEpoch int32) kmsg.FetchRequestTopicPartition {
	return kmsg.FetchRequestTopicPartition{
		Partition: partition, FetchOffset: offset, PartitionMaxBytes: maxBytes, CurrentLeaderEpoch: leaderEpoch, LastFetchedEpoch: lastEpoch,
		LogStartOffset: -1, HighWatermark: math.MaxInt64,
	}
}

func TestFetches_Request(t *testing.T) {
	type partitions = []kmsg.FetchRequestTopicPartition
	consumer := kmsg.FetchRequestReplicaState{ID: -1, Epoch: -1}
	for name, c := range map[string]struct {
		fetches logread.Fetches
		want    kmsg.FetchRequest
	}{
		"the defaults check no epoch and do not wait": {
			logread.Fetches{{Topic: "a", TopicID: [16]byte{1}, Partition: 2, Offset: 3, MaxBytes: 4}},
			kmsg.FetchRequest{
				ReplicaID: -1, ReplicaState: consumer, SessionEpoch: -1, MaxBytes: math.MaxInt32,
				Topics: []kmsg.FetchRequestTopic{{Topic: "a", TopicID: [16]byte{1}, Partitions: partitions{wanted(2, 3, 4, -1, -1)}}},
			},
		},
		"the first read configures the request, and a topic is named once": {
			logread.Fetches{
				{Topic: "a", LeaderEpoch: new(record.LeaderEpoch(0)), Committed: true, Wait: time.Second, MaxResponseBytes: 9, Version: 13},
				{Topic: "a", Partition: 1, LeaderEpoch: new(record.LeaderEpoch(5)), LastEpoch: new(record.LeaderEpoch(4))},
				{Topic: "b", TopicID: [16]byte{2}, Offset: 7},
			},
			kmsg.FetchRequest{
				ReplicaID: -1, ReplicaState: consumer, SessionEpoch: -1, MaxBytes: 9, Version: 13, IsolationLevel: 1, MinBytes: 1, MaxWaitMillis: 1000,
				Topics: []kmsg.FetchRequestTopic{
					{Topic: "a", Partitions: partitions{wanted(0, 0, 0, 0, -1), wanted(1, 0, 0, 5, 4)}},
					{Topic: "b", TopicID: [16]byte{2}, Partitions: partitions{wanted(0, 7, 0, -1, -1)}},
				},
			},
		},
	} {
		if diff := diffRequests(&c.want, c.fetches.Request()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func fetchResponse(code int16, partitions ...kmsg.FetchResponseTopicPartition) *kmsg.FetchResponse {
	response := &kmsg.FetchResponse{ErrorCode: code}
	if len(partitions) > 0 {
		response.Topics = []kmsg.FetchResponseTopic{{Partitions: partitions}}
	}
	return response
}

func TestFetch_SendAndRead(t *testing.T) {
	const batches = "batches"
	served := kmsg.FetchResponseTopicPartition{PreferredReadReplica: -1, RecordBatches: []byte(batches)}
	outOfRange := kmsg.FetchResponseTopicPartition{ErrorCode: kerr.OffsetOutOfRange.Code, RecordBatches: []byte(batches)}
	redirect := kmsg.FetchResponseTopicPartition{PreferredReadReplica: 0, RecordBatches: []byte(batches)}
	denied := fetchResponse(kerr.ClusterAuthorizationFailed.Code)
	for name, c := range map[string]struct {
		response   kmsg.Response
		send, read error
	}{
		"records":                {fetchResponse(0, served), nil, nil},
		"no response":            {nil, errConnection, errConnection},
		"a partition's error":    {fetchResponse(0, outOfRange), nil, kerr.OffsetOutOfRange},
		"a redirect":             {fetchResponse(0, redirect), nil, kerr.NotLeaderForPartition},
		"a throttled response":   {fetchResponse(0), logread.ErrOmitted, kerr.ThrottlingQuotaExceeded},
		"an empty topic":         {&kmsg.FetchResponse{Topics: make([]kmsg.FetchResponseTopic, 1)}, logread.ErrOmitted, kerr.ThrottlingQuotaExceeded},
		"a partition too many":   {fetchResponse(0, served, served), logread.ErrOmitted, kerr.ThrottlingQuotaExceeded},
		"a refusal omits":        {denied, logread.ErrOmitted, kerr.ClusterAuthorizationFailed},
		"a refusal has its code": {denied, kerr.ClusterAuthorizationFailed, kerr.ClusterAuthorizationFailed},
	} {
		p, err := logread.Fetch{}.Send(t.Context(), responding(c.response))
		if !errors.Is(err, c.send) || err == nil && string(p.RecordBatches) != batches {
			t.Errorf("%s: Send returns %v, %v; want the error %v", name, p, err, c.send)
		}
		p, err = logread.Fetch{}.Read(t.Context(), responding(c.response))
		if !errors.Is(err, c.read) || err == nil && string(p.RecordBatches) != batches {
			t.Errorf("%s: Read returns %v, %v; want the error %v", name, p, err, c.read)
		}
	}
}

func TestFetch_Options(t *testing.T) {
	f := logread.Fetch{Topic: "a", Partition: 1, Offset: 2}
	want := kgo.ProcessFetchPartitionOpts{Topic: "a", Partition: 1, Offset: 2}
	check := func() {
		t.Helper()
		if diff := cmp.Diff(want, f.Options(), cmp.AllowUnexported(want, kgo.IsolationLevel{})); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", f, diff)
		}
	}
	check()
	f.Committed = true
	want.IsolationLevel = kgo.ReadCommitted()
	check()
	f.Markers = true
	want.KeepControlRecords = true
	check()
}

func TestFetch_CheckEmpty(t *testing.T) {
	localFrom := func(version int16, offset int64, code int16) kmsg.Response {
		response := listResponse("a", kmsg.ListOffsetsResponseTopicPartition{Partition: 1, Offset: offset, ErrorCode: code})
		response.Version = version
		return response
	}
	for name, c := range map[string]struct {
		response kmsg.Response
		want     error
	}{
		"the offset is local":       {localFrom(8, 10, 0), nil},
		"the offset is remote":      {localFrom(8, 11, 0), logread.ErrOffloaded},
		"an older broker":           {localFrom(7, 11, 0), nil},
		"an older broker's refusal": {localFrom(7, -1, kerr.UnsupportedVersion.Code), nil},
		"a refusal":                 {localFrom(8, 11, kerr.NotLeaderForPartition.Code), kerr.NotLeaderForPartition},
		"no partition":              {listResponse("a"), logread.ErrOmitted},
		"no response":               {nil, errConnection},
	} {
		leader := logread.Sender(func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
			asked := request.(*kmsg.ListOffsetsRequest).Topics[0]
			if p := asked.Partitions[0]; asked.Topic != "a" || p.Partition != 1 || p.Timestamp != -4 {
				t.Errorf("%s: the request is for %+v", name, asked)
			}
			return responding(c.response)(ctx, request)
		})
		if err := (logread.Fetch{Topic: "a", Partition: 1, Offset: 10}).CheckEmpty(t.Context(), leader); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
