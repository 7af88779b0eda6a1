package share

import "context"

// Attend is Preload. The name was released, because api.Deps exposes a Leader.
//
// Deprecated: Use Preload.
func (l *Leader) Attend(groupID string, id ID) error { return l.Preload(groupID, id) }

// Go runs background work that Close cancels and waits for.
//
// Deprecated: A node runs such work as a service. api.Deps exposes this method.
func (l *Leader) Go(work func(context.Context)) { l.workers.Go(func() { work(l.ctx) }) }
