package tier

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/tier/ownership"
)

// renewPause bounds how long a copy of the cluster's disks stays current after a change to the store,
// and how fast claims fill the metadata log.
const renewPause = 10 * time.Second

// watcher is the state of the task that renews the term and checks the store. Service.mu guards it.
type watcher struct {
	running   bool
	ran       bool          // it has run since the start, and since the last restore or take-over
	endedAt   time.Duration // on Options.Clock; of the last run
	err       error         // of the last check of the owner by any task; nil if that has passed
	checkedAt time.Duration // on Options.Clock; of that check
}

// watchIfDue starts the task at once after the start, and again after a change or a failure.
// Heartbeat makes the checks of an idle broker.
func (s *Service) watchIfDue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := &s.watcher
	needed := s.changed.Load() || !s.renewed.Load() || w.err != nil
	due := !w.ran || needed && s.o.Clock.Elapsed()-w.endedAt >= renewPause
	if s.o.ReadOnly || w.running || !due {
		return
	}
	w.running = true
	s.spawn(s.watch)
}

func (s *Service) watch() {
	changed := s.changed.Swap(false) // first, so that a change during the renewal causes another
	err := s.settle(s.ctx, ownership.Request{Renew: changed || !s.renewed.Load()})
	if err != nil && changed {
		s.changed.Store(true)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watcher.running = false
	s.watcher.ran = true
	s.watcher.endedAt = s.o.Clock.Elapsed()
}

// noteOwnership records the result of a check of the owner, and logs when the cluster is fenced.
func (s *Service) noteOwnership(err error) {
	if errors.Is(err, errNotLoaded) || errors.Is(err, errNoTopic) || errors.Is(err, context.Canceled) {
		return // says nothing about the store
	}
	s.mu.Lock()
	was := s.watcher.err
	s.watcher.err = err
	s.watcher.checkedAt = s.o.Clock.Elapsed()
	s.mu.Unlock()
	if IsFenced(err) && !IsFenced(was) {
		s.o.Log.Error("tiered storage has another writer; records stay on the local disks", zap.Error(err))
	}
}

// checkedLately reports whether the last check of the owner has passed, and is recent.
func (s *Service) checkedLately() bool {
	pause := ownership.CheckPause(s.stateInterval())
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.renewed.Load() && s.watcher.err == nil && s.o.Clock.Elapsed()-s.watcher.checkedAt < pause
}

// OwnershipError returns the error of the last check of the owner, or nil.
func (s *Service) OwnershipError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.watcher.err
}

// IsFenced reports whether an error says that the store belongs to another cluster, or to another copy of
// this one.
func IsFenced(err error) bool {
	return errors.As(err, new(*FencedError)) || errors.As(err, new(*layout.ForeignError))
}
