package restore

import (
	"context"
	"errors"
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/broker/peer/noderpc"
	"sluice/internal/retry"
	"sluice/internal/wake"
	"sluice/replication/metadata"
)

// An IDSkip begins an ID epoch for a broker whose log of _schemas has lost records. The controller cannot see that
// loss if the same broker continues to lead. A broker finds losses only at its start, so one epoch is enough.
type IDSkip struct {
	controller noderpc.Sender
	image      func() *metadata.Image
	log        *zap.Logger
	wanted     wake.Signal
	done       atomic.Bool // the broker's metadata has the epoch, or the controller has refused it for good
}

// NewIDSkip returns one that does nothing before the first call of Done.
func NewIDSkip(controller noderpc.Sender, image func() *metadata.Image, log *zap.Logger) *IDSkip {
	return &IDSkip{controller: controller, image: image, log: log, wanted: wake.NewSignal()}
}

// Done asks for the epoch, and reports whether the log may be continued. It does not block.
func (s *IDSkip) Done() bool {
	s.wanted.Notify()
	return s.done.Load()
}

// Run returns once it has served Done, or when ctx ends.
func (s *IDSkip) Run(ctx context.Context) {
	select {
	case <-s.wanted:
	case <-ctx.Done():
		return
	}
	highest := s.image().NextProducerID()
	for range retry.Every(retryBackoff).Loop(ctx) {
		err := awaitSkip(ctx, s.controller, s.image, highest)
		switch {
		case err == nil:
			s.log.Warn("the log of _schemas has lost records; new schemas skip the IDs that those may have had")
		case errors.As(err, new(refusal)): // as by Kafka's controller; waiting would keep the remaining schemas offline
			s.log.Error("the log of _schemas has lost records, and new schemas can get the IDs that those had", zap.Error(err))
		default:
			continue
		}
		s.done.Store(true)
		return
	}
}
