package logread

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
)

// Fetch is one read of one partition, as a consumer without a session. Unlike kgo's consumer, its
// caller learns which offsets hold no records, and why a leader returns none.
type Fetch struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
	Offset    int64 // inclusive
	MaxBytes  int32 // of the partition; the first batch of a response comes whole
	Markers   bool  // Options keeps the markers that end transactions
	// LeaderEpoch, unless it is nil, makes a broker that is in another epoch refuse the read.
	LeaderEpoch *record.LeaderEpoch
	// LastEpoch, unless it is nil, is that of the batch before Offset. A leader whose log does not
	// continue from that batch responds with a DivergingEpoch.
	LastEpoch *record.LeaderEpoch

	// These fields apply to a whole request.
	Committed        bool          // without aborted and open transactions
	Wait             time.Duration // for the first byte
	MaxResponseBytes int32         // 0 is no limit
	Version          int16         // for a node's request; 0 leaves the choice to the connection
}

// Fetches are reads from one leader, in which those of a topic are adjacent.
type Fetches []Fetch

// Request returns one request for all the reads. The first gives the fields that apply to all.
func (all Fetches) Request() *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	for i, f := range all {
		if i == 0 {
			f.configure(request)
		}
		if i == 0 || f.Topic != all[i-1].Topic {
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: f.Topic, TopicID: f.TopicID})
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, f.partition())
	}
	return request
}

func (f Fetch) configure(request *kmsg.FetchRequest) {
	request.Version = f.Version
	request.IsolationLevel = isolationLevel(f.Committed)
	if f.MaxResponseBytes > 0 {
		request.MaxBytes = f.MaxResponseBytes
	}
	if f.Wait > 0 {
		request.MinBytes = 1
		request.MaxWaitMillis = int32(f.Wait.Milliseconds())
	}
}

func (f Fetch) partition() kmsg.FetchRequestTopicPartition {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition = f.Partition
	wanted.FetchOffset = f.Offset
	wanted.PartitionMaxBytes = f.MaxBytes
	wanted.CurrentLeaderEpoch = wireEpoch(f.LeaderEpoch)
	wanted.LastFetchedEpoch = wireEpoch(f.LastEpoch)
	return wanted
}

// Send returns the partition's part of the response, whose error code the caller must examine.
// Without that part the error is ErrOmitted, joined with the response's error code.
func (f Fetch) Send(ctx context.Context, leader kmsg.Requestor) (*kmsg.FetchResponseTopicPartition, error) {
	response, err := Fetches{f}.Request().RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	p := onlyFetched(response)
	if p == nil {
		return nil, errors.Join(omittedFrom(kmsg.Fetch), kerr.ErrorForCode(response.ErrorCode))
	}
	return p, nil
}

// Read is Send for a caller that wants only records. Each refusal becomes one of Kafka's errors, so
// that kerr.IsRetriable can judge it.
func (f Fetch) Read(ctx context.Context, leader kmsg.Requestor) (*kmsg.FetchResponseTopicPartition, error) {
	response, err := Fetches{f}.Request().RequestWith(ctx, leader)
	if err != nil {
		return nil, err
	}
	p := onlyFetched(response)
	switch {
	case response.ErrorCode != 0:
		return nil, kerr.ErrorForCode(response.ErrorCode)
	case p == nil:
		return nil, kerr.ThrottlingQuotaExceeded // a throttled response has no partitions
	case p.ErrorCode == 0 && p.PreferredReadReplica >= 0:
		return nil, kerr.NotLeaderForPartition // a redirect has no records, and would pass for a gap
	}
	return p, kerr.ErrorForCode(p.ErrorCode)
}

// onlyFetched returns nil unless a response has one partition.
func onlyFetched(response *kmsg.FetchResponse) *kmsg.FetchResponseTopicPartition {
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return nil
	}
	return &response.Topics[0].Partitions[0]
}

// Options returns how to decode the response.
func (f Fetch) Options() kgo.ProcessFetchPartitionOpts {
	options := kgo.ProcessFetchPartitionOpts{Topic: f.Topic, Partition: f.Partition, Offset: f.Offset, KeepControlRecords: f.Markers}
	if f.Committed {
		options.IsolationLevel = kgo.ReadCommitted()
	}
	return options
}

// ErrOffloaded means that a leader has returned no records because it is still downloading them.
var ErrOffloaded = errors.New("the leader is waiting for tiered storage")

// CheckEmpty is for a response without batches. It returns nil if the partition has no readable record from
// the offset on, and ErrOffloaded if the offset is in tiered storage. The two responses look the same.
func (f Fetch) CheckEmpty(ctx context.Context, leader kmsg.Requestor) error {
	const firstTieredVersion = 8 // an older broker has no tiered storage, and misreads the timestamp
	local, err := Lookup{Topic: f.Topic, Partition: f.Partition, Timestamp: EarliestLocal}.Send(ctx, leader)
	switch {
	case err != nil:
		return err
	case local.version < firstTieredVersion:
		return nil
	case local.Err == nil && f.Offset < local.Offset:
		return ErrOffloaded
	}
	return local.Err
}
