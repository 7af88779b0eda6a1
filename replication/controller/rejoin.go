package controller

import (
	"errors"
	"io/fs"
	"path"

	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// LogMissing reports whether a metadata directory has nothing that a controller could start from:
// no records, no snapshot and no bootstrap records. It writes nothing.
//
// Older Kafka tools put the bootstrap records beside the log directory, where they outlive it. They
// do not count if the node has been used, that is, if it holds partitions.
func LogMissing(fsys vfs.FS, metadataDir string, used bool) (bool, error) {
	entries, err := fsys.ReadDir(metadataDir + "/" + partitionDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	for _, e := range entries {
		if ext := path.Ext(e.Name()); ext == segment.LogSuffix || ext == ".checkpoint" {
			if info, err := e.Info(); err != nil || info.Size() > 0 {
				return false, err
			}
		}
	}
	if used {
		return true, nil
	}
	if _, err = fsys.Stat(metadataDir + "/" + oldBootstrapFile); !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	return true, nil
}

// RecreateLog writes the bootstrap records into o.MetadataDir, which is formatted but has lost its
// log. The directory keeps its id, so its partitions stay assigned to it.
func RecreateLog(o FormatOptions) error { return o.writeBootstrap(o.MetadataDir + "/" + partitionDir) }
