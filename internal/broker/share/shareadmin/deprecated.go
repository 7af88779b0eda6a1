package shareadmin

import (
	"context"

	"sluice/internal/broker/service"
	"sluice/internal/broker/share/sweep"
)

// Sweep runs the periodic work of queues on this broker until ctx ends.
//
// Deprecated: A node runs package sweep as a service. api.Deps exposes this method.
func (q *Queues) Sweep(ctx context.Context) {
	service.Run(ctx, q.Leader.Log, service.Service{Clock: q.Leader.Clock, Step: sweep.New(q.Leader, q.Readers).Step})
}
