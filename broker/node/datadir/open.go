// Package datadir formats and opens a node's log directories and its metadata directory. It never
// overwrites a formatted directory. Except for Disk and Presence, it runs before the node starts
// any goroutine; a file lock excludes other processes.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// memoryDir is an ephemeral broker's log directory in its in-memory file system.
const memoryDir = "/sluice"

// Directories returns the configured log directories and metadata directory as storage paths.
func Directories(c *config.Broker, ephemeral bool) (dirs []string, metadataDir string) {
	if ephemeral {
		return []string{memoryDir}, memoryDir
	}
	return Paths(c.LogDirs), Paths([]string{c.MetadataLogDir})[0]
}

// All returns the log directories and the metadata directory, sorted.
func All(c *config.Broker, ephemeral bool) []string {
	return slices.Sorted(slices.Values(withMetadataDir(Directories(c, ephemeral))))
}

// Paths converts configured directories to the absolute, slash-separated paths that storage uses.
func Paths(dirs []string) []string {
	paths := make([]string, len(dirs))
	for i, dir := range dirs {
		if absolute, err := filepath.Abs(dir); err == nil {
			dir = absolute
		}
		paths[i] = filepath.ToSlash(dir)
	}
	return paths
}

// CordonedPaths is Paths for the cordoned directories. The directory of an in-memory node stands for
// all of log.dirs.
func CordonedPaths(cordoned, logDirs []string) []string {
	paths := Paths(cordoned)
	if !slices.ContainsFunc(logDirs, func(dir string) bool { return !slices.Contains(cordoned, dir) }) && len(cordoned) > 0 {
		paths = append(paths, memoryDir)
	}
	return paths
}

func withMetadataDir(dirs []string, metadataDir string) []string {
	if slices.Contains(dirs, metadataDir) {
		return dirs
	}
	return append(slices.Clone(dirs), metadataDir)
}

// Options configures Open.
type Options struct {
	AutoFormat bool   // format the directories if they are all empty
	Ephemeral  bool   // ignore the configured paths: the file system is in memory
	Dev        bool   // for AutoFormat: the dev profile applies
	ClusterID  string // for AutoFormat; empty generates one
	Log        *zap.Logger
}

// Open opens and locks the log directories, and has fsys hold space in them.
func Open(fsys *Disk, loaded *config.Broker, o Options) (opened logdir.Dirs, metadataDir string, err error) {
	dirs, metadataDir := Directories(loaded, o.Ephemeral)
	if o.AutoFormat {
		if err := formatEmpty(fsys, withMetadataDir(dirs, metadataDir), metadataDir, loaded, o); err != nil {
			return nil, "", advise(err)
		}
	}
	opened, err = logdir.OpenAll(fsys, dirs, logdir.Options{NodeID: loaded.NodeID, Create: o.AutoFormat})
	if err != nil {
		if errors.Is(err, logdir.ErrNotFormatted) {
			err = fmt.Errorf("%w: %s", err, howToFormat(fsys, withMetadataDir(dirs, metadataDir), loaded))
		}
		return nil, "", advise(err)
	}
	if err := checkMetadataLog(fsys, loaded, opened, o); err != nil {
		return nil, "", errors.Join(err, opened.Close())
	}
	fsys.Hold(withMetadataDir(pathsOf(opened.Live()), metadataDir))
	for _, dir := range withMetadataDir(pathsOf(opened.Live()), metadataDir) {
		if err := closeLogs(fsys, dir); err != nil {
			o.Log.Warn("other users of this machine may read the logs; run chmod o-rwx on the directory", zap.String("dir", dir), zap.Error(err))
		}
	}
	if id := opened[0].ClusterID(); o.ClusterID != "" && o.ClusterID != id {
		o.Log.Warn("data directory has a different cluster id; ignoring the requested one", zap.String("cluster_id", id), zap.String("asked_for", o.ClusterID))
	}
	for _, d := range opened {
		for _, w := range d.Warnings() {
			o.Log.Warn("log directory", zap.String("dir", d.Path()), zap.Error(w))
		}
		if err := d.Failure(); err != nil {
			o.Log.Error("log directory is offline", zap.String("dir", d.Path()), zap.Error(err))
		}
	}
	return opened, metadataDir, nil
}

func pathsOf(dirs logdir.Dirs) []string {
	paths := make([]string, len(dirs))
	for i, d := range dirs {
		paths[i] = d.Path()
	}
	return paths
}

// advise appends the operator's next step to a directory error.
func advise(err error) error {
	switch {
	case errors.Is(err, vfs.ErrLocked):
		return fmt.Errorf("%w; stop that broker, or choose another directory (--data DIR, or log.dirs)", err)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; give the broker's user write access%s, or choose another directory (--data DIR, or log.dirs)", err, ownerAdvice(err))
	}
	return err
}

// ReleaseFailed closes the lock file of a failed log directory, so that its volume can be
// unmounted. The metadata directory stays locked, because the node still writes to it.
func ReleaseFailed(c *config.Broker, opened logdir.Dirs, failed string) {
	_, metadataDir := Directories(c, false)
	for _, d := range opened {
		if d.Path() == failed && failed != metadataDir {
			_ = d.Unlock() // closing a file on a failed disk may fail too
		}
	}
}

// MetadataID returns the id of the metadata directory, which identifies a voter (KIP-853).
func MetadataID(fsys vfs.FS, metadataDir string) (uuid.UUID, error) {
	meta, err := checkpoint.ReadMetaProperties(fsys, metadataDir)
	if err != nil {
		return uuid.Zero, fmt.Errorf("metadata log directory: %w", err)
	}
	return meta.DirectoryID, nil
}
