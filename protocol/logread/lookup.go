package logread

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
)

// The timestamps by which ListOffsets asks for the ends of a log.
const (
	Latest        = -1 // the end, exclusive
	Earliest      = -2 // the log start offset
	EarliestLocal = -4 // the first offset on the broker's own disk (KIP-405)
)

// debuggingReplica is Kafka's replica ID for a request that followers serve too.
const debuggingReplica = -2

// Lookup asks ListOffsets for one offset of one partition.
type Lookup struct {
	Topic     string
	Partition int32
	Timestamp int64 // in milliseconds since 1970, or a special one such as Latest
	// LeaderEpoch, unless it is nil, makes a broker that is in another epoch refuse the lookup.
	LeaderEpoch *record.LeaderEpoch

	// These fields apply to a whole request.
	Committed  bool  // Latest is the last stable offset, not the high watermark
	AnyReplica bool  // a follower responds too, and Latest is the log end offset
	Version    int16 // for a node's request; 0 leaves the choice to the connection
}

// Found is a broker's response to a Lookup.
type Found struct {
	Topic     string
	Partition int32
	Offset    int64 // meaningless after an error; -1 if no record is as late as the timestamp
	Err       error // the partition's error code

	version int16 // of the response
}

// Send returns what a broker has found. Its own error is that of the connection, or ErrOmitted.
func (l Lookup) Send(ctx context.Context, to kmsg.Requestor) (Found, error) {
	found, err := Lookups{l}.Send(ctx, to)
	if err != nil {
		return Found{}, err
	}
	if len(found) != 1 {
		return Found{}, omittedFrom(kmsg.ListOffsets)
	}
	return found[0], nil
}

// Offset is Send for a caller that treats the partition's error like any other.
func (l Lookup) Offset(ctx context.Context, to kmsg.Requestor) (int64, error) {
	found, err := l.Send(ctx, to)
	if err != nil {
		return 0, err
	}
	return found.Offset, found.Err
}

// Lookups are lookups of different partitions, in which those of a topic are adjacent.
type Lookups []Lookup

// Request returns one request for all the lookups. The first gives the fields that apply to all.
func (all Lookups) Request() *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	for i, l := range all {
		if i == 0 {
			l.configure(request)
		}
		if i == 0 || l.Topic != all[i-1].Topic {
			request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: l.Topic})
		}
		topic := &request.Topics[len(request.Topics)-1]
		topic.Partitions = append(topic.Partitions, l.partition())
	}
	return request
}

func (l Lookup) configure(request *kmsg.ListOffsetsRequest) {
	request.Version = l.Version
	request.IsolationLevel = isolationLevel(l.Committed)
	if l.AnyReplica {
		request.ReplicaID = debuggingReplica
	}
}

func (l Lookup) partition() kmsg.ListOffsetsRequestTopicPartition {
	wanted := kmsg.NewListOffsetsRequestTopicPartition()
	wanted.Partition = l.Partition
	wanted.Timestamp = l.Timestamp
	wanted.CurrentLeaderEpoch = wireEpoch(l.LeaderEpoch)
	return wanted
}

// Send returns the partitions of one broker's response, which may omit some.
func (all Lookups) Send(ctx context.Context, to kmsg.Requestor) ([]Found, error) {
	response, err := all.Request().RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	return FoundIn(response), nil
}

// FoundIn returns the partitions of a response in its order, for a caller that has sent the Request
// itself.
func FoundIn(response *kmsg.ListOffsetsResponse) []Found {
	var found []Found
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			found = append(found, Found{
				Topic: t.Topic, Partition: p.Partition, Offset: p.Offset, Err: kerr.ErrorForCode(p.ErrorCode), version: response.Version,
			})
		}
	}
	return found
}
