package broker

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/internal/node/datadir"
	"sluice/broker/internal/testctl/snapshot"
	"sluice/internal/clock"
	"sluice/storage/vfs"
)

// Snapshot describes a saved state: its Name, CreatedMs, Bytes and ClockOffsetMs.
type Snapshot = snapshot.Snapshot

// ErrSnapshotNotFound is wrapped by the error for an unknown snapshot name.
var ErrSnapshotNotFound = snapshot.ErrNotFound

// SaveSnapshot saves the whole cluster's state, and replaces any snapshot of that name. Like
// RestoreSnapshot, it heals and restarts all nodes within this process, so clients reconnect.
func (c *Controls) SaveSnapshot(ctx context.Context, name string) (saved Snapshot, err error) {
	err = c.onWholeCluster(ctx, func() error {
		if err := c.store().CanSave(name); err != nil {
			return err
		}
		return c.whileStopped(ctx, "snapshot saved", name, func() (err error) {
			saved, err = c.store().Save(Snapshot{Name: name, CreatedMs: c.slots[0].handle.clock.NowMs(), ClockOffsetMs: c.Clock().OffsetMs})
			return err
		})
	})
	return saved, snapshotError(err)
}

// RestoreSnapshot returns the cluster and its clock to a saved state. A crash leaves either the old
// state or the saved one. Create new clients afterwards: existing ones remember offsets, epochs
// and sequence numbers that no longer exist.
func (c *Controls) RestoreSnapshot(ctx context.Context, name string) error {
	return snapshotError(c.onWholeCluster(ctx, func() error {
		saved, err := c.store().Find(name)
		if err != nil {
			return err
		}
		return c.whileStopped(ctx, "snapshot restored", name, func() error {
			if err := c.store().Restore(name); err != nil {
				return err
			}
			then := clock.NewAdjustableFrom(c.slots[0].handle.config.clock)
			then.Advance(time.Duration(saved.ClockOffsetMs) * time.Millisecond)
			c.clock.Store(then)
			return nil
		})
	}))
}

// Snapshots returns the snapshots, oldest first.
func (c *Controls) Snapshots() ([]Snapshot, error) {
	if err := c.usable(); err != nil {
		return nil, err
	}
	return c.store().List()
}

// DeleteSnapshot deletes a snapshot.
func (c *Controls) DeleteSnapshot(ctx context.Context, name string) error {
	return snapshotError(c.exclusively(ctx, func() error { return c.store().Delete(name) }))
}

// whileStopped runs f between a clean stop and a start of all nodes. The nodes start even if f
// fails or ctx ends.
func (c *Controls) whileStopped(ctx context.Context, event, name string, f func() error) error {
	if err := checkRestartable(c.slots); err != nil {
		return err
	}
	began := time.Now()
	err := c.pause(c.slots...)
	if err == nil {
		err = f()
	}
	c.heal(c.slots...)
	if err = errors.Join(err, c.resume(ctx, c.slots...)); err == nil && len(c.slots) > 1 {
		err = c.spreadLeaders(ctx)
	}
	if err == nil {
		c.log.Info(event, zap.String("name", name), zap.Duration("took", time.Since(began)))
	}
	return err
}

func (c *Controls) store() (store snapshot.Store) {
	for _, s := range c.slots {
		store = append(store, snapshotDirs(s.fs, s.handle.static, s.handle.config.Ephemeral)...)
	}
	return store
}

func snapshotDirs(fsys vfs.FS, static *config.Broker, ephemeral bool) (dirs snapshot.Store) {
	for _, path := range datadir.All(static, ephemeral) {
		dirs = append(dirs, snapshot.Dir{FS: fsys, Path: path})
	}
	return dirs
}

// recoverRestore completes a restore that a crash interrupted, before any of the nodes starts.
func (c Config) recoverRestore(nodes ...*config.Broker) error {
	if c.Ephemeral {
		return nil
	}
	var store snapshot.Store
	for _, static := range nodes {
		store = append(store, snapshotDirs(cmp.Or(c.disk, vfs.OS()), static, false)...)
	}
	return store.Recover()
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
