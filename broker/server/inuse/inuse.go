// Package inuse lets a handler keep a silent connection from being closed as idle. The two sides meet
// through the connection's context, which adds nothing to the server's exported API.
package inuse

import (
	"context"
	"sync/atomic"
)

// Check belongs to one connection. The zero value reports that it is not in use.
type Check struct{ inUse atomic.Pointer[func() bool] }

type key struct{}

// Context returns the parent for the connection's context.
func (c *Check) Context() context.Context { return context.WithValue(context.Background(), key{}, c) }

// InUse calls the last function that While has set. The caller must hold no lock.
func (c *Check) InUse() bool {
	inUse := c.inUse.Load()
	return inUse != nil && (*inUse)()
}

// While keeps a connection open for as long as inUse returns true, which must not be for ever. It does
// nothing for an in-process request.
func While(connection context.Context, inUse func() bool) {
	if c, ok := connection.Value(key{}).(*Check); ok {
		c.inUse.Store(&inUse)
	}
}
