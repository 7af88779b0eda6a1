package authn

import (
	"context"
	"sync"

	"go.uber.org/zap"

	"sluice/internal/broker/service"
)

// Run refreshes the listeners' key sets until ctx ends.
//
// Deprecated: A node runs KeySets as services. api.Deps exposes this method.
func (a *Authenticator) Run(ctx context.Context) error {
	var running sync.WaitGroup
	for _, keys := range a.KeySets() {
		running.Go(func() { service.Run(ctx, zap.NewNop(), service.Service{Delay: keys.Interval(), Step: keys.Step}) })
	}
	running.Wait()
	return nil
}
