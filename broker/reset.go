package broker

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"go.uber.org/zap"

	"sluice/replication/metadata"
)

// ErrResetRefused says that a broker which may hold somebody's data is not emptied on a word: only one with the dev profile is.
var ErrResetRefused = errors.New("reset is for the dev profile: this broker was started with settings of its own, and is not emptied; delete topics by name")

// Reset empties the broker without a restart: topics, and with them groups, transactions and what is known of producers, dynamic configs,
// access control entries, credentials and quotas. Clients stay connected; they find a new cluster in which nothing has happened, and go on:
// consumers join their groups again, producers write to topics of the same names once these are made. What was under way fails as when
// its topic is deleted. Node, cluster id and features stay. It returns when all of it is gone, and is refused (ErrResetRefused) without
// Config.Dev. A node of a Cluster empties all of that.
func (b *Broker) Reset(ctx context.Context) error {
	if !b.config.Dev {
		return ErrResetRefused
	}
	if err := b.serving(); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	began := time.Now()
	topics := b.controller.Image().TopicCount()
	nodes, active := []*Broker{b}, b
	if c := b.cluster.Load(); c != nil {
		if nodes, active = c.nodes, c.ActiveController(); active == nil {
			return errors.New("reset: no node is the active controller at the moment")
		}
	}
	if _, err := active.controller.Do(ctx, metadata.Reset()); err != nil {
		return fmt.Errorf("reset: %w", err)
	}
	emptied := active.controller.Image().Offset()
	for _, node := range nodes {
		if err := node.awaitMetadata(ctx, emptied); err != nil {
			return fmt.Errorf("reset: node %d: %w", node.NodeID(), err)
		}
		if node.role != nil {
			node.deleted.Clear() // nobody waits for these to be gone
		}
	}
	b.log.Info("reset", zap.Int("topics", topics), zap.Duration("took", time.Since(began)))
	return nil
}

// awaitMetadata returns when this node has acted on the metadata up to an offset, or serves no more.
func (b *Broker) awaitMetadata(ctx context.Context, offset int64) error {
	for b.ready.Load() && b.controller.AppliedOffset() < offset {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(10 * time.Millisecond):
		}
	}
	return nil
}

// resetTimeout bounds a reset over HTTP.
const resetTimeout = 30 * time.Second

// serveReset is POST /reset on the admin port. Web pages may not ask for it, wherever they come from: a browser would send the request of
// any page that its user looks at to a port of the user's own machine.
func (b *Broker) serveReset(w http.ResponseWriter, r *http.Request) {
	answer := func(status int, text string) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		w.WriteHeader(status)
		fmt.Fprintln(w, text)
	}
	if r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" {
		answer(http.StatusForbidden, "a web page may not reset a broker")
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), resetTimeout)
	defer cancel()
	switch err := b.Reset(ctx); {
	case errors.Is(err, ErrResetRefused):
		answer(http.StatusForbidden, err.Error())
	case err != nil:
		answer(http.StatusServiceUnavailable, err.Error())
	default:
		answer(http.StatusOK, "reset")
	}
}
