package autocreate

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/replication/metadata"
)

type emptyCluster struct{ backend.Controller }

func (emptyCluster) Image() *metadata.Image { return new(metadata.Image) }

// Clients retry several times a second for as long as a topic cannot be created.
func TestCreator_SamplesFailures(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	creator := Creator{
		Config:     func() *config.Broker { return new(config.Broker) },
		Controller: emptyCluster{},
		Channel: backend.ChannelFunc(func(context.Context, kmsg.Request) (kmsg.Response, error) {
			return nil, errors.New("no controller")
		}),
		Log: NewLog(zap.New(core)),
	}
	for range 100 {
		if err := creator.CreateInternal(t.Context(), "__consumer_offsets"); !errors.Is(err, kerr.CoordinatorNotAvailable) {
			t.Fatalf("CreateInternal: %v", err)
		}
		creator.Create(t.Context(), []string{"orders"}, "client")
	}
	for _, message := range []string{"failed to create internal topic", "automatic topic creation failed"} {
		if n := logs.FilterMessage(message).Len(); n != failuresLogged {
			t.Errorf("logged %q %d times, want %d", message, n, failuresLogged)
		}
	}
}
