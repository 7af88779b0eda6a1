package server

import (
	"errors"
	"net"
	"time"
)

var errMutedTooLong = errors.New("throttled for longer than connections.max.idle.ms")

// Mute stops the dispatch of further requests for d, or until an earlier, longer mute ends.
// Responses are still written. It may be called from any goroutine.
func (c *Conn) Mute(d time.Duration) {
	next := int64(time.Since(c.stats.openedAt) + d)
	for {
		if current := c.mutedUntil.Load(); current >= next || c.mutedUntil.CompareAndSwap(current, next) {
			return
		}
	}
}

func (c *Conn) mutedFor() time.Duration {
	until := time.Duration(c.mutedUntil.Load())
	if until == 0 {
		return 0
	}
	return max(until-time.Since(c.stats.openedAt), 0)
}

// awaitUnmuted blocks while the connection is muted. A muted connection cannot detect a
// disconnect, so the idle timeout bounds the wait.
func (c *Conn) awaitUnmuted() error {
	for c.mutedFor() > 0 {
		c.flush()
		wait, idle := c.mutedFor(), c.server.limits.Load().IdleTimeout
		select {
		case <-time.After(min(wait, idle)):
		case <-c.server.stop:
			return nil
		case <-c.ctx.Done():
			return errDisconnected
		}
		if wait > idle {
			return errMutedTooLong
		}
		c.reader.activeAt = time.Now()
	}
	return nil
}

// maxThrottledSockets bounds the descriptors that closeAfter holds.
const maxThrottledSockets = 32

// closeAfter closes a socket that exceeded its address's connection rate. The delay slows a client
// that reconnects in a loop (KIP-612).
func (s *Server) closeAfter(socket net.Conn, delay time.Duration) {
	select {
	case s.throttled <- struct{}{}:
		s.wait.Go(func() {
			s.pause(delay)
			_ = socket.Close()
			<-s.throttled
		})
	default:
		_ = socket.Close()
	}
}
