package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// Presence notices a directory that is emptied or replaced under a running node. Writes to its open
// files still succeed, so the node would go on acknowledging records that its next start lacks.
type Presence struct {
	FS          vfs.FS
	Dirs        logdir.Dirs
	MetadataDir string
	MetadataID  uuid.UUID
}

// Check takes each such log directory offline. It returns an error if the metadata directory is one,
// because no record can be read without that. It reads one file in each directory that is in order.
func (p Presence) Check() error {
	for _, d := range p.Dirs.Live() {
		logs := func() (paths []string) {
			for _, partition := range d.Partitions() {
				paths = append(paths, partition.Path)
			}
			return paths
		}
		if d.Path() != p.MetadataDir && p.gone(d.Path(), d.ID(), logs) {
			d.Fail(errEmptied(d.Path()))
		}
	}
	if !p.gone(p.MetadataDir, p.MetadataID, func() []string { return []string{MetadataLogPath(p.MetadataDir)} }) {
		return nil
	}
	err := errEmptied(p.MetadataDir)
	for _, d := range p.Dirs {
		if d.Path() == p.MetadataDir { // or the stop would mark what is left as cleanly shut down
			d.Fail(err)
		}
	}
	return err
}

// gone reports whether dir is no longer the directory with an ID and with logs. Only an absence counts:
// other errors, such as EMFILE, may pass, and a failed disk fails its writes.
func (p Presence) gone(dir string, id uuid.UUID, logs func() []string) bool {
	meta, err := checkpoint.ReadMetaProperties(p.FS, dir)
	if err == nil {
		return meta.DirectoryID != id && !meta.DirectoryID.IsZero() // a file that is being edited may have none
	}
	// Without a missing log, every record is still there. A stop would be an outage until the file is back.
	return errors.Is(err, fs.ErrNotExist) && slices.ContainsFunc(logs(), p.lacksFiles)
}

func (p Presence) lacksFiles(dir string) bool {
	entries, err := p.FS.ReadDir(dir)
	return errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0
}

func errEmptied(dir string) error {
	return fmt.Errorf("the directory %s was emptied or replaced while the node was running, so new records there would be lost", dir)
}
