package controller

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// FormatOptions describe new log directories.
type FormatOptions struct {
	FS          vfs.FS
	Dirs        []string // log.dirs, and metadata.log.dir if that is set
	MetadataDir string   // metadata.log.dir, one of Dirs; empty for the first of them
	ClusterID   string
	NodeID      metadata.BrokerID
	Features    []metadata.Feature
	Records     []logrecord.ClusterRecord // bootstrap records that follow the feature levels
	Controller  bool                      // only controllers get the bootstrap records
	// Dynamic selects kraft.version 1, with voters stored in the log. Voters is the initial set,
	// empty for a node that joins an existing quorum.
	Dynamic bool
	Voters  quorum.VoterSet
	// DirectoryID is the metadata log directory's id; zero generates one. An initial voter's id is
	// also in Voters, so that all voters agree on it.
	DirectoryID     uuid.UUID
	IgnoreFormatted bool // skip formatted directories instead of failing
	Random          io.Reader
	NowMs           int64
}

// Format formats a node's log directories like kafka-storage: meta.properties in each, and the
// bootstrap snapshot in the metadata log directory. meta.properties marks a directory as formatted,
// so it is written last.
func Format(o FormatOptions) error {
	switch {
	case o.NodeID < 0:
		return fmt.Errorf("node.id %d is negative", o.NodeID)
	case o.ClusterID == "":
		return errors.New("a cluster id is needed")
	case len(o.Dirs) == 0:
		return errors.New("at least one log directory is needed")
	}
	if o.MetadataDir == "" {
		o.MetadataDir = o.Dirs[0]
	}
	if !slices.Contains(o.Dirs, o.MetadataDir) {
		return fmt.Errorf("the metadata log directory %s is not one of the log directories %v", o.MetadataDir, o.Dirs)
	}
	unformatted, err := o.unformatted()
	if err != nil {
		return err
	}
	for _, dir := range unformatted {
		if err := o.format(dir); err != nil {
			return fmt.Errorf("format %s: %w", dir, err)
		}
	}
	return nil
}

// unformatted returns the directories to format, after checking that the others belong to this node.
func (o *FormatOptions) unformatted() ([]string, error) {
	var empty []string
	for _, dir := range o.Dirs {
		m, err := checkpoint.ReadMetaProperties(o.FS, dir)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			empty = append(empty, dir)
		case err != nil:
			return nil, err
		case m.ClusterID != o.ClusterID || m.NodeID != int32(o.NodeID):
			return nil, fmt.Errorf("log directory %s belongs to node %d of cluster %s", dir, m.NodeID, m.ClusterID)
		case !o.IgnoreFormatted:
			return nil, fmt.Errorf("log directory %s is already formatted; --ignore-formatted leaves it alone and formats the others", dir)
		}
	}
	return empty, nil
}

func (o *FormatOptions) format(dir string) error {
	if err := makeDurableDir(o.FS, dir); err != nil {
		return err
	}
	if dir == o.MetadataDir && o.Controller {
		if err := o.writeBootstrap(dir + "/" + partitionDir); err != nil {
			return err
		}
	}
	id := o.DirectoryID
	if dir != o.MetadataDir || id.IsZero() {
		var err error
		id, err = uuid.New(o.Random)
		if err != nil {
			return err
		}
	}
	return checkpoint.WriteMetaProperties(o.FS, dir, checkpoint.MetaProperties{Version: 1, ClusterID: o.ClusterID, NodeID: int32(o.NodeID), DirectoryID: id})
}

// makeDurableDir durably creates a directory and its missing parents.
func makeDurableDir(fsys vfs.FS, dir string) error {
	var missing []string
	for d := path.Clean(dir); ; d = path.Dir(d) {
		if _, err := fsys.Stat(d); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, d)
		if d == path.Dir(d) {
			break
		}
	}
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, d := range missing {
		if err := fsys.SyncDir(path.Dir(d)); err != nil {
			return err
		}
	}
	return nil
}

func (o *FormatOptions) writeBootstrap(dir string) error {
	if err := makeDurableDir(o.FS, dir); err != nil {
		return err
	}
	records := append(metadata.BootstrapRecords(o.Features), o.Records...)
	if len(records) == 0 {
		return errors.New("the feature table has no level for metadata.version")
	}
	kraftVersion := int16(0)
	if o.Dynamic {
		kraftVersion = quorum.MaxKRaftVersion
	}
	w := newSnapshotWriter(0, kraftVersion, o.Voters, o.NowMs, o.NowMs)
	for _, r := range records {
		w.add(r, metadata.RecordVersion(metadata.LatestMetadataVersion, r))
	}
	content, err := w.finish()
	if err != nil {
		return err
	}
	return writeSnapshotFile(o.FS, dir, quorum.SnapshotID{}, content)
}
