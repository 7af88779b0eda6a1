package txnflow

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/protocol/ext/idepoch"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

func TestProducerIDs_AfterALoss(t *testing.T) {
	m := metadata.NewMachine(metadata.Settings{})
	allocateTo := func(next int64) {
		if err := m.Replay(m.NextOffset(), &logrecord.ProducerIDsRecord{NextProducerID: next}); err != nil {
			t.Fatal(err)
		}
		m.Publish(metadata.NoBroker)
	}
	p := &ProducerIDs{Image: m.Image, Log: zap.NewNop()}
	p.mu.allocating = true // so that it sends no request
	p.mu.current = block{0, 1000}
	p.mu.next = block{1000, 2000}
	allocateTo(2000)
	if id, ok := p.Take(); !ok {
		t.Fatalf("before the loss: ID %d, available: %t", id, ok)
	}

	first := idepoch.NextProducerID(2000)
	allocateTo(first + 1000)
	if id, ok := p.Take(); ok {
		t.Errorf("ID %d of the earlier epoch is issued", id)
	}
}

// countingController allocates consecutive blocks of producer IDs.
type countingController struct {
	backend.Channel
	next int64
}

func (c *countingController) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	first := c.next
	c.next += 1000
	return &kmsg.AllocateProducerIDsResponse{ProducerIDStart: first, ProducerIDLen: 1000}, nil
}

func TestProducerIDs_AfterASnapshotRestore(t *testing.T) {
	m := metadata.NewMachine(metadata.Settings{})
	if err := m.Replay(m.NextOffset(), &logrecord.RegisterBrokerRecord{}); err != nil {
		t.Fatal(err)
	}
	m.Publish(metadata.NoBroker)
	for name, test := range map[string]struct{ unused, want int64 }{
		"of this cluster":     {5000, 5000},
		"of another cluster":  {1_000_000_000, 0},
		"of an earlier epoch": {idepoch.NextProducerID(0), 0},
	} {
		p := &ProducerIDs{Image: m.Image, Channel: &countingController{}, Unused: new(atomic.Int64)}
		p.Unused.Store(test.unused)
		if got, err := p.allocateUnused(); err != nil || got.next != record.ProducerID(test.want) {
			t.Errorf("a snapshot %s: block %v, %v; want one from %d", name, got, err, test.want)
		}
		p.Channel = &countingController{}
		if got, err := p.allocateUnused(); err != nil || got.next <= record.ProducerID(test.want) {
			t.Errorf("a snapshot %s, restored again: block %v, %v", name, got, err)
		}
	}
}
