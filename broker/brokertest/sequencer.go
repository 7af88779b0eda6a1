package brokertest

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/protocol/record"
)

// A Sequencer is an idempotent producer whose sequence numbers a test chooses. It writes to t-0.
type Sequencer struct {
	*Cluster
	Via   *kgo.Client
	ID    record.ProducerID
	Epoch record.ProducerEpoch
}

// NewSequencer gets a producer ID from broker 1.
func NewSequencer(c *Cluster) *Sequencer {
	c.Converge()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Produce), 11) // with topic names
	s := &Sequencer{Cluster: c, Via: c.Client(kgo.MaxVersions(versions))}
	response, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(c.Context(), s.Via.Broker(1))
	c.Must(err)
	c.Must(kerr.ErrorForCode(response.ErrorCode))
	s.ID = record.ProducerID(response.ProducerID)
	return s
}

// SendSequence produces one record through a broker, and checks the error, which may be nil.
func (s *Sequencer) SendSequence(node int, sequence int32, want *kerr.Error) {
	s.Helper()
	options := record.BuilderOptions{ProducerID: s.ID, ProducerEpoch: s.Epoch, BaseSequence: sequence, LeaderEpoch: record.NoLeaderEpoch}
	batch, err := record.NewBuilder(options).Add(record.Record{TimestampMs: time.Now().UnixMilli()}).Build()
	s.Must(err)
	request := kmsg.ProduceRequest{
		TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}},
	}
	response, err := request.RequestWith(s.Context(), s.Via.Broker(node))
	s.Must(err)
	if got := kerr.TypedErrorForCode(response.Topics[0].Partitions[0].ErrorCode); got != want { //nolint:errorlint // either may be a nil pointer
		s.Fatalf("sequence %d on broker %d: %v, want %v", sequence, node, got, want)
	}
}
