package testctl

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"sluice/broker/assembly/testctl/snapshot"
	"sluice/broker/node/datadir"
	"sluice/internal/clock"
)

// SaveSnapshot implements broker.Controls.
func (c *Controls) SaveSnapshot(ctx context.Context, name string) (saved snapshot.Snapshot, err error) {
	err = c.onWholeCluster(ctx, func() error {
		if err := c.store().CanSave(name); err != nil {
			return err
		}
		return c.whileStoppedLocked(ctx, "snapshot saved", name, func() (err error) {
			saved, err = c.store().Save(snapshot.Snapshot{Name: name, CreatedMs: clock.OrSystem(c.options().Clock).NowMs(), ClockOffsetMs: c.Clock().OffsetMs})
			if err == nil {
				c.clearedAtSnapshot[name] = c.cleared.Load()
			}
			return err
		})
	})
	return saved, snapshotError(err)
}

// RestoreSnapshot implements broker.Controls.
func (c *Controls) RestoreSnapshot(ctx context.Context, name string) error {
	return snapshotError(c.onWholeCluster(ctx, func() error {
		saved, err := c.store().Find(name)
		if err != nil {
			return err
		}
		var resumeAddons func(context.Context) error
		err = c.whileStoppedLocked(ctx, "snapshot restored", name, func() error {
			resumeAddons = c.rewindAddons()
			c.retireProducerIDs()
			if err := c.store().Restore(name); err != nil {
				return err
			}
			c.cleared.Store(c.clearedAtSnapshot[name]) // later ones would make groups skip the restored records
			then := clock.NewAdjustableFrom(c.options().Clock)
			then.Advance(time.Duration(saved.ClockOffsetMs) * time.Millisecond)
			c.clock.Store(then)
			return nil
		})
		if err != nil {
			return err
		}
		return resumeAddons(ctx)
	}))
}

// hasSnapshots is the assembly.Options.HasSnapshots of every node.
func (c *Controls) hasSnapshots() bool {
	saved, err := c.store().List()
	return err != nil || len(saved) > 0
}

// retireProducerIDs keeps the stopped nodes from issuing again any ID that their metadata has allocated.
// The nodes record only the blocks of this process, but a producer can outlive an earlier one.
func (c *Controls) retireProducerIDs() {
	for _, n := range c.host.Nodes() {
		c.nextProducerID.Store(max(c.nextProducerID.Load(), n.Image().NextProducerID()))
	}
}

// Snapshots implements broker.Controls.
func (c *Controls) Snapshots() ([]snapshot.Snapshot, error) {
	if err := c.usable(); err != nil {
		return nil, err
	}
	return c.store().List()
}

// DeleteSnapshot implements broker.Controls.
func (c *Controls) DeleteSnapshot(ctx context.Context, name string) error {
	return snapshotError(c.exclusively(ctx, func() error {
		if err := c.store().Delete(name); err != nil {
			return err
		}
		delete(c.clearedAtSnapshot, name)
		return nil
	}))
}

// whileStoppedLocked runs f between a clean stop and a start of all nodes. The nodes start even if f
// fails or ctx ends.
func (c *Controls) whileStoppedLocked(ctx context.Context, event, name string, f func() error) error {
	if err := checkRestartableLocked(c.slots); err != nil {
		return err
	}
	began := time.Now()
	err := c.pauseLocked(c.slots...)
	if err == nil {
		err = f()
	}
	c.heal(c.slots...)
	err = errors.Join(err, c.resumeLocked(ctx, c.slots...))
	if err == nil && len(c.slots) > 1 {
		err = c.spreadLeadersLocked(ctx)
	}
	if err == nil {
		c.log.Info(event, zap.String("name", name), zap.Duration("took", time.Since(began)))
	}
	return err
}

func (c *Controls) store() (store snapshot.Store) {
	for _, s := range c.slots {
		o := s.Options()
		for _, path := range datadir.All(o.Static, o.Ephemeral) {
			store = append(store, snapshot.Dir{FS: o.FS, Path: path})
		}
	}
	return store
}

// snapshotError adds the HTTP status to an error of the store.
func snapshotError(err error) error {
	switch {
	case errors.Is(err, snapshot.ErrName):
		return invalidf("%w", err)
	case errors.Is(err, snapshot.ErrNotFound):
		return notFoundf("%w", err)
	case errors.Is(err, snapshot.ErrTooMany), errors.Is(err, snapshot.ErrLayout):
		return conflictf("%w", err)
	}
	return err
}
