package quota

import (
	"context"

	"go.uber.org/zap"

	"sluice/internal/broker/service"
)

// ResolveHosts repeats Step until ctx ends.
//
// Deprecated: A node runs Step as a service. api.Deps exposes this method.
func (e *Enforcer) ResolveHosts(ctx context.Context, log *zap.Logger) {
	service.Run(ctx, log, service.Service{Step: e.Step})
}
