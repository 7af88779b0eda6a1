// Package snapshot saves and restores the data directories of the nodes in one process. Each
// directory keeps its own copies, and the catalog in the first one makes an operation atomic across
// all of them. docs/reference/formats/README.md has the layout.
//
// The nodes must be stopped during Save and Restore. Only List and Find are safe for concurrent use.
package snapshot

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"

	"sluice/storage/checkpoint"
	"sluice/storage/journal"
	"sluice/storage/vfs"
)

const (
	// storeDir is named like a stray partition, because Kafka refuses to start if a log directory
	// has any other kind of unknown subdirectory.
	storeDir    = "__sluice_snapshots-0.store-stray"
	catalogFile = storeDir + "/catalog.json"
	savedDir    = storeDir + "/saved"
	stagedDir   = storeDir + "/staged"
	incomingDir = storeDir + "/incoming"

	maxSnapshots    = 100
	maxCatalogBytes = 1 << 20
)

// The errors that a caller's input can cause.
var (
	ErrName     = errors.New("a snapshot name has 1 to 100 letters, digits, '.', '_' or '-', and starts with a letter or digit")
	ErrNotFound = errors.New("no such snapshot")
	ErrTooMany  = fmt.Errorf("there are already %d snapshots; delete one", maxSnapshots)
	ErrLayout   = errors.New("the snapshot was saved with other nodes or log directories")
)

var validName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]*$`)

// Snapshot describes a saved state.
type Snapshot struct {
	Name          string `json:"name"`
	CreatedMs     int64  `json:"created_ms"`
	Bytes         int64  `json:"bytes"`
	ClockOffsetMs int64  `json:"clock_offset_ms" doc:"How far the clock had been advanced."`
}

type entry struct {
	Snapshot
	ID   string `json:"id"` // names the copy in each directory
	Dirs int    `json:"dirs"`
}

type catalog struct {
	Snapshots []entry `json:"snapshots"`
	Restoring *entry  `json:"restoring,omitempty"` // a restore that is committed but not complete
}

func (c *catalog) remove(name string) {
	c.Snapshots = slices.DeleteFunc(c.Snapshots, func(e entry) bool { return e.Name == name })
}

// Dir is a log directory or metadata directory.
type Dir struct {
	FS   vfs.FS
	Path string
}

func (d Dir) join(names ...string) string { return path.Join(d.Path, path.Join(names...)) }

// Store is the directories of all nodes, always in the same order.
type Store []Dir

func (s Store) read() (c catalog, err error) {
	name := s[0].join(catalogFile)
	content, err := checkpoint.ReadFile(s[0].FS, name, maxCatalogBytes)
	if err == nil {
		err = json.Unmarshal(content, &c)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return c, fmt.Errorf("snapshot catalog %s: %w", name, err)
	}
	return c, nil
}

func (s Store) write(c catalog) error {
	content, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return checkpoint.WriteFile(s[0].FS, s[0].join(catalogFile), content)
}

// List returns the snapshots, oldest first.
func (s Store) List() ([]Snapshot, error) {
	c, err := s.read()
	list := make([]Snapshot, len(c.Snapshots))
	for i, e := range c.Snapshots {
		list[i] = e.Snapshot
	}
	return list, err
}

func (s Store) find(name string) (catalog, entry, error) {
	c, err := s.read()
	if err != nil {
		return c, entry{}, err
	}
	for _, e := range c.Snapshots {
		if e.Name == name {
			return c, e, nil
		}
	}
	return c, entry{}, fmt.Errorf("%w: %q", ErrNotFound, name)
}

// Find returns the snapshot with that name.
func (s Store) Find(name string) (Snapshot, error) {
	_, e, err := s.find(name)
	return e.Snapshot, err
}

// CanSave returns the error that Save would return for the name, so that no node is stopped in vain.
func (s Store) CanSave(name string) error {
	_, err := s.without(name)
	return err
}

// without returns the catalog, ready for a new entry with that name.
func (s Store) without(name string) (catalog, error) {
	if len(name) > 100 || !validName.MatchString(name) {
		return catalog{}, ErrName
	}
	c, err := s.read()
	if c.remove(name); len(c.Snapshots) >= maxSnapshots {
		return c, ErrTooMany
	}
	return c, err
}

// Save copies the current state and fills in Bytes. It atomically replaces a snapshot of that name.
func (s Store) Save(snapshot Snapshot) (_ Snapshot, err error) {
	c, err := s.without(snapshot.Name)
	if err != nil {
		return Snapshot{}, err
	}
	e := entry{Snapshot: snapshot, ID: rand.Text(), Dirs: len(s)}
	err = s.locked(func() error {
		for _, d := range s {
			if _, err := journal.Replay(d.FS, d.Path, false); err != nil { // the node may not have stopped cleanly
				return err
			}
			bytes, err := d.copyState(d.Path, d.join(savedDir, e.ID))
			if err != nil {
				return err
			}
			e.Bytes += bytes
		}
		c.Snapshots = append(c.Snapshots, e)
		return s.write(c)
	})
	return e.Snapshot, err
}

// Delete removes a snapshot. The nodes may be running.
func (s Store) Delete(name string) error {
	c, e, err := s.find(name)
	if err != nil {
		return err
	}
	c.remove(name)
	err = s.write(c)
	if vfs.OutOfSpace(err) && c.Restoring == nil {
		if err := s.removeFirstCopy(e); err != nil {
			return err
		}
		err = s.write(c)
	}
	if err != nil {
		return err
	}
	return s.prune()
}

// removeFirstCopy frees space for the catalog. The rename comes first, so that after a crash Restore
// finds the copy missing rather than incomplete.
func (s Store) removeFirstCopy(e entry) error {
	d := s[0]
	if err := d.FS.RemoveAll(d.join(stagedDir)); err != nil {
		return err
	}
	if err := d.FS.Rename(d.join(savedDir, e.ID), d.join(stagedDir)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := d.FS.SyncDir(d.join(savedDir)); err != nil {
		return err
	}
	return d.FS.RemoveAll(d.join(stagedDir))
}

// locked runs f while it holds the locks that exclude a broker, and prunes afterwards.
func (s Store) locked(f func() error) error {
	for _, d := range s {
		lock, err := d.FS.Lock(d.join(".lock"))
		if err != nil {
			return err
		}
		defer lock.Close()
	}
	return errors.Join(f(), s.prune())
}

// prune removes the copies that the catalog does not refer to.
func (s Store) prune() error {
	c, err := s.read()
	if err != nil || c.Restoring != nil {
		return err
	}
	for _, d := range s {
		copies, _ := d.FS.ReadDir(d.join(savedDir)) // missing if the first Save failed early
		for _, saved := range copies {
			if !slices.ContainsFunc(c.Snapshots, func(e entry) bool { return e.ID == saved.Name() }) {
				err = errors.Join(err, d.FS.RemoveAll(d.join(savedDir, saved.Name())))
			}
		}
		err = errors.Join(err, d.FS.RemoveAll(d.join(stagedDir)), d.FS.RemoveAll(d.join(incomingDir)))
	}
	return err
}
