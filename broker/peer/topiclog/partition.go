package topiclog

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/peer/noderpc"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/logread"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

const (
	requestTimeout = 3 * time.Second // after which a request goes to the current leader
	fetchBytes     = 4 << 20
	// The first versions with what Partition needs: OFFSET_NOT_AVAILABLE, and topic IDs.
	listOffsetsVersion, fetchVersion = 5, 13
)

var (
	errNoLeader  = errors.New("its partition has no leader")
	errNewLeader = errors.New("its partition has a new leader")
)

// Creator is what a Partition needs of autocreate.Creator.
type Creator interface {
	Ensure(ctx context.Context, topic string) error
	Exists(ctx context.Context, topic string) (bool, error)
}

// Partition is the Log in a topic's first partition. It reaches the leader as this node.
type Partition struct {
	Topic   string
	Image   func() *metadata.Image
	Creator Creator
	// Reads and Writes reach any broker, on separate connections: a write waits for its commit, and
	// would delay the responses behind it.
	Reads, Writes backend.Peers
}

var _ Log = Partition{}

// Name implements Log.
func (p Partition) Name() string { return p.Topic }

// ID implements Log.
func (p Partition) ID() uuid.UUID {
	if t, exists := p.Image().Topic(p.Topic); exists {
		return t.ID
	}
	return uuid.Zero
}

// Head implements Log. A new leader refuses ListOffsets until its high watermark has passed everything
// that earlier leaders acknowledged.
func (p Partition) Head(ctx context.Context) (Head, error) {
	image := p.Image()
	t, exists := image.Topic(p.Topic)
	if !exists {
		return Head{}, p.confirmAbsence(ctx)
	}
	if err := owntopic.CheckSeal(p.Topic, image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: p.Topic})); err != nil {
		return Head{}, err
	}
	head := Head{Topic: t.ID, Leader: int32(t.Partitions[0].Leader), Epoch: t.Partitions[0].LeaderEpoch}
	if head.Leader < 0 {
		return head, errNoLeader
	}
	var err error
	head.End, err = p.listOffset(ctx, head, metadata.BrokerID(head.Leader), logread.Latest)
	return head, err
}

// Confirm implements Log. A successor comes from the ISR, so one of its members would know a later epoch.
// The controller is no witness, because the paused node may also take itself for the active controller.
func (p Partition) Confirm(ctx context.Context, head Head) error {
	if head.Topic.IsZero() { // Head has asked the controller
		return nil
	}
	t, exists := p.Image().TopicByID(head.Topic)
	if !exists || t.Partitions[0].LeaderEpoch != head.Epoch { // the ISR would be another leader's
		return errNewLeader
	}
	for _, replica := range t.Partitions[0].ISR {
		if int32(replica) == head.Leader {
			continue
		}
		if _, err := p.listOffset(ctx, head, replica, logread.Earliest); err != nil {
			return fmt.Errorf("broker %d does not confirm that broker %d is still its leader: %w", replica, head.Leader, err)
		}
	}
	return nil
}

// Start returns the log start offset.
func (p Partition) Start(ctx context.Context, head Head) (int64, error) {
	return p.listOffset(ctx, head, metadata.BrokerID(head.Leader), logread.Earliest)
}

// listOffset asks a replica, which refuses unless it is in the head's leader epoch.
func (p Partition) listOffset(ctx context.Context, head Head, replica metadata.BrokerID, timestamp int64) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return logread.Lookup{
		Topic: p.Topic, Timestamp: timestamp, LeaderEpoch: &head.Epoch, Version: listOffsetsVersion,
		// Asked in that way, the leader would report its log end offset, with uncommitted records.
		AnyReplica: int32(replica) != head.Leader,
	}.Offset(ctx, logread.Broker(p.Reads.Request, replica))
}

// confirmAbsence asks the controller, because another node may have created the topic and written to
// it before this node's metadata shows that.
func (p Partition) confirmAbsence(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	exists, err := p.Creator.Exists(ctx, p.Topic)
	if exists {
		return errors.New("this node's metadata does not have it yet")
	}
	return err
}

// Read implements Log.
func (p Partition) Read(ctx context.Context, head Head, offset int64, lastEpoch record.LeaderEpoch) ([]byte, error) {
	fetched, err := p.fetch(ctx, head, offset, lastEpoch)
	if err == nil && fetched.ErrorCode == kerr.OffsetOutOfRange.Code && offset == 0 {
		offset, err = p.Start(ctx, head)
		if err == nil {
			fetched, err = p.fetch(ctx, head, offset, lastEpoch)
		}
	}
	switch {
	case err != nil:
		return nil, err
	case fetched.ErrorCode == kerr.OffsetOutOfRange.Code, fetched.DivergingEpoch.EndOffset >= 0:
		return nil, ErrDiverged
	}
	return fetched.RecordBatches, kerr.ErrorForCode(fetched.ErrorCode)
}

func (p Partition) fetch(ctx context.Context, head Head, offset int64, lastEpoch record.LeaderEpoch) (*kmsg.FetchResponseTopicPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return logread.Fetch{
		Topic: p.Topic, TopicID: head.Topic, Offset: offset, LeaderEpoch: &head.Epoch, LastEpoch: &lastEpoch,
		MaxBytes: fetchBytes, MaxResponseBytes: fetchBytes, Version: fetchVersion,
	}.Send(ctx, logread.Broker(p.Reads.Request, metadata.BrokerID(head.Leader)))
}

// Prepare implements Log.
func (p Partition) Prepare(ctx context.Context) error {
	if p.ID() != uuid.Zero {
		return nil
	}
	// The controller refuses too, but that of Apache Kafka blames an unknown config.
	if id, found := p.Image().BrokerWithout(owntopic.SealFeature); found && owntopic.Find(p.Topic).Sealed {
		return kafkaerr.New(kerr.UnsupportedVersion, fmt.Sprintf("broker %d cannot protect the topic %s: replace or unregister it", id, p.Topic))
	}
	if err := p.Creator.Ensure(ctx, p.Topic); err != nil {
		return fmt.Errorf("creating it with offsets.topic.replication.factor replicas: %w", err)
	}
	return nil
}

// Append implements Log.
func (p Partition) Append(ctx context.Context, head Head, batch record.Batch) (contended bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	leader := noderpc.Sender(func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		return p.Writes.Request(ctx, metadata.BrokerID(head.Leader), request)
	})
	var result noderpc.Appended
	err = leader.CallJSON(ctx, noderpc.AppendAt, noderpc.Append{Topic: head.Topic, LeaderEpoch: int32(head.Epoch), Offset: head.End, Batch: batch}, &result)
	switch {
	case errors.Is(err, kerr.OffsetOutOfRange):
		return false, ErrConflict
	case errors.Is(err, kerr.MessageTooLarge), errors.Is(err, kerr.RecordListTooLarge):
		message := fmt.Sprintf("The change has %d bytes, more than max.message.bytes of the topic %s allows.", len(batch), p.Topic)
		return false, Refusal{kafkaerr.New(kerr.MessageTooLarge, message)}
	case errors.Is(err, kerr.UnsupportedVersion):
		return false, Refusal{fmt.Errorf("its leader, broker %d, is Apache Kafka", head.Leader)}
	}
	return result.Contended, err
}
