package transactions

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
)

// Producer is a partition's record of an idempotent or transactional producer.
type Producer struct {
	Topic            string
	Partition        int32
	ID               int64
	Epoch            int16
	CoordinatorEpoch int32 // of the latest marker, or None
	LastSequence     int32
	LastTimestampMs  int64 // of the latest record or marker
	StartOffset      int64 // of the open transaction, or None
}

// Producers returns the producers of the partitions, sorted. It asks the given broker, or the
// leaders if that is None. The caller needs READ on the topics.
func Producers(ctx context.Context, cl *kgo.Client, partitions kadm.TopicsSet, broker int32) ([]Producer, error) {
	request := kmsg.NewPtrDescribeProducersRequest()
	for _, t := range partitions.Sorted() {
		request.Topics = append(request.Topics, kmsg.DescribeProducersRequestTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	var shards []kgo.ResponseShard
	switch {
	case len(partitions) == 0:
	case broker == None:
		shards = cl.RequestSharded(ctx, request)
	default:
		response, err := cl.Broker(int(broker)).RetriableRequest(ctx, request)
		shards = []kgo.ResponseShard{{Resp: response, Err: err}}
	}
	var producers []Producer
	for _, shard := range shards {
		if shard.Err != nil {
			return nil, client.Failed("describe the producers", shard.Err, "")
		}
		for _, t := range shard.Resp.(*kmsg.DescribeProducersResponse).Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					return nil, client.Refused(fmt.Sprintf("describe the producers of %s-%d", t.Topic, p.Partition), p.ErrorCode, p.ErrorMessage)
				}
				for _, a := range p.ActiveProducers {
					producers = append(producers, Producer{
						Topic: t.Topic, Partition: p.Partition, ID: a.ProducerID, Epoch: int16(a.ProducerEpoch), CoordinatorEpoch: a.CoordinatorEpoch,
						LastSequence: a.LastSequence, LastTimestampMs: a.LastTimestamp, StartOffset: a.CurrentTxnStartOffset,
					})
				}
			}
		}
	}
	slices.SortFunc(producers, func(a, b Producer) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.ID, b.ID))
	})
	return producers, nil
}

// OpenAt returns the producer whose open transaction starts at an offset, or else ErrNotOpen.
func OpenAt(ctx context.Context, cl *kgo.Client, topic string, partition int32, startOffset int64) (Producer, error) {
	producers, err := Producers(ctx, cl, kadm.TopicsSet{topic: {partition: {}}}, None)
	for _, p := range producers {
		if p.StartOffset == startOffset && startOffset != None {
			return p, nil
		}
	}
	return Producer{}, cmp.Or(err, fmt.Errorf("%w at offset %d of %s-%d", ErrNotOpen, startOffset, topic, partition))
}

// Search says where FindHanging looks.
type Search struct {
	Topics    []string // empty for all topics, including internal ones
	Partition *int32   // only this partition of the topics
	Broker    *int32   // only this broker's replicas, instead of the leaders
	// IdleSinceMs is a Unix time. A transaction with a later record is left out.
	IdleSinceMs int64
}

// FindHanging returns the hanging transactions, sorted. The caller needs DESCRIBE on all
// transactional IDs: brokers hide the others, whose transactions then appear to hang.
func FindHanging(ctx context.Context, cl *kgo.Client, search Search) ([]Producer, error) {
	partitions, err := search.partitions(ctx, cl)
	if err != nil {
		return nil, err
	}
	broker := *cmp.Or(search.Broker, new(int32(None)))
	open, err := Producers(ctx, cl, partitions, broker)
	open = slices.DeleteFunc(open, func(p Producer) bool { return p.StartOffset == None || p.LastTimestampMs > search.IdleSinceMs })
	if len(open) == 0 {
		return nil, err
	}
	owners, err := ownersOf(ctx, cl, open)
	if err != nil {
		return nil, err
	}
	// A transaction that completed after the first look has no owner either. Only one that is still
	// open after the coordinators have responded is hanging.
	still, err := Producers(ctx, cl, partitions, broker)
	return slices.DeleteFunc(open, func(p Producer) bool { return owners[p] != "" || !slices.Contains(still, p) }), err
}

func (s Search) partitions(ctx context.Context, cl *kgo.Client) (kadm.TopicsSet, error) {
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(ctx, s.Topics...)
	if err != nil {
		return nil, client.Failed("list the topics", err, "")
	}
	partitions := kadm.TopicsSet{}
	for _, t := range topics.Sorted() {
		if t.Err != nil {
			return nil, client.Failed("describe the topic "+t.Topic, t.Err, "")
		}
		if s.Partition != nil && (*s.Partition < 0 || int(*s.Partition) >= len(t.Partitions)) {
			return nil, client.Failed(fmt.Sprintf("describe %s-%d", t.Topic, *s.Partition), kerr.UnknownTopicOrPartition, "")
		}
		for id, p := range t.Partitions {
			if (s.Partition == nil || *s.Partition == id) && (s.Broker == nil || slices.Contains(p.Replicas, *s.Broker)) {
				partitions.Add(t.Topic, id)
			}
		}
	}
	return partitions, nil
}

// ownersOf returns the transactional ID of each open transaction that a coordinator will end.
func ownersOf(ctx context.Context, cl *kgo.Client, open []Producer) (map[Producer]string, error) {
	var filter Filter
	for _, p := range open {
		filter.ProducerIDs = append(filter.ProducerIDs, p.ID)
	}
	listed, err := List(ctx, cl, filter)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, l := range listed {
		ids = append(ids, l.ID)
	}
	described, err := DescribeAll(ctx, cl, ids...)
	byProducer := map[int64]Transaction{}
	for _, t := range described {
		byProducer[t.ProducerID] = t
	}
	owners := map[Producer]string{}
	for _, p := range open {
		if t := byProducer[p.ID]; t.Partitions.Lookup(p.Topic, p.Partition) {
			owners[p] = t.ID
		}
	}
	return owners, err
}
