package snapshot

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/sync/errgroup"

	"sluice/storage/journal"
)

// Restore replaces the current state with a snapshot:
//
//  1. Copy the snapshot to "staged" in each directory. A failure here leaves the old state.
//  2. Commit, by marking the catalog. From here on, Recover completes the restore.
//  3. In each directory, remove the old state, rename "staged" to "incoming", and move its entries
//     into place. The rename records that the remaining entries belong to the new state.
//  4. Unmark the catalog.
func (s Store) Restore(name string) error {
	c, e, err := s.find(name)
	if err != nil {
		return err
	}
	if e.Dirs != len(s) {
		return ErrLayout
	}
	return s.locked(func() error {
		if err := s.prune(); err != nil {
			return err
		}
		for _, d := range s {
			if _, err := d.copyState(d.join(savedDir, e.ID), d.join(stagedDir)); err != nil {
				return err
			}
		}
		c.Restoring = &e
		if err := s.write(c); err != nil {
			return err
		}
		return s.complete()
	})
}

// Recover completes a restore that a crash or an error interrupted. It must precede the start of
// any node.
func (s Store) Recover() error {
	if _, err := s[0].FS.Stat(s[0].join(storeDir)); err != nil {
		return nil //nolint:nilerr // no snapshots, or a failed directory that the node will report
	}
	if c, err := s.read(); err != nil || c.Restoring == nil {
		return err
	}
	if err := s.locked(s.complete); err != nil {
		return fmt.Errorf("complete an interrupted snapshot restore: %w", err)
	}
	return nil
}

func (s Store) complete() error {
	c, err := s.read()
	if err != nil || c.Restoring == nil {
		return err
	}
	if c.Restoring.Dirs != len(s) {
		return ErrLayout
	}
	for _, d := range s {
		if err := d.removeOld(); err != nil {
			return err
		}
		if err := d.moveIn(); err != nil {
			return err
		}
	}
	c.Restoring = nil
	return s.write(c)
}

func (d Dir) removeOld() error {
	_, staged := d.FS.Stat(d.join(stagedDir))
	if errors.Is(staged, fs.ErrNotExist) {
		return nil
	}
	old, err := d.state(d.Path)
	if err := cmp.Or(staged, err); err != nil {
		return err
	}
	if err := journal.Remove(d.FS, d.Path); err != nil { // a replay would bring later records back
		return err
	}
	var removals errgroup.Group
	removals.SetLimit(workers)
	for _, e := range old {
		removals.Go(func() error { return d.FS.RemoveAll(d.join(e.Name())) })
	}
	if err := removals.Wait(); err != nil {
		return err
	}
	if err := d.FS.SyncDir(d.Path); err != nil {
		return err
	}
	return d.FS.Rename(d.join(stagedDir), d.join(incomingDir))
}

func (d Dir) moveIn() error {
	entries, err := d.FS.ReadDir(d.join(incomingDir))
	if err := cmp.Or(err, d.FS.SyncDir(d.join(storeDir))); err != nil {
		return err
	}
	for _, e := range entries {
		if err := d.FS.Rename(d.join(incomingDir, e.Name()), d.join(e.Name())); err != nil {
			return err
		}
	}
	return d.FS.SyncDir(d.Path)
}
