package datadir

// This file prepares the directories of a node that has lost some or all of them.

import (
	"sluice/broker/config"
	"sluice/replication/controller"
	"sluice/storage/vfs"
)

// LacksMetadataLog reports whether a controller's formatted directory has nothing to start from. used says
// whether the node has partitions.
func LacksMetadataLog(fsys vfs.FS, c *config.Broker, used bool) (bool, error) {
	_, metadataDir := Directories(c, false)
	formatted, err := isFormatted(fsys, metadataDir)
	if err != nil || !formatted || !c.IsController {
		return false, err
	}
	return controller.LogMissing(fsys, metadataDir, used)
}

// FormatToJoin formats the unformatted directories, and gives a controller without a metadata log an empty
// one. The node then fetches the metadata from the quorum.
func FormatToJoin(fsys vfs.FS, c *config.Broker, clusterID string, used bool) error {
	if err := FormatWithoutLog(fsys, c, clusterID); err != nil {
		return err
	}
	return RecreateMissingLog(fsys, c, clusterID, used)
}

// RecreateMissingLog gives a controller that LacksMetadataLog an empty one, which names no voters.
func RecreateMissingLog(fsys vfs.FS, c *config.Broker, clusterID string, used bool) error {
	if missing, err := LacksMetadataLog(fsys, c, used); err != nil || !missing {
		return err
	}
	o, err := joinOptions(fsys, c, clusterID)
	if err != nil {
		return err
	}
	return controller.RecreateLog(o)
}

// FormatWithoutLog formats the unformatted directories. A controller cannot start from them until it has been
// given a metadata log, so an interrupted recovery cannot begin an empty cluster.
func FormatWithoutLog(fsys vfs.FS, c *config.Broker, clusterID string) error {
	o, err := joinOptions(fsys, c, clusterID)
	if err != nil {
		return err
	}
	o.Controller = false
	return controller.Format(o)
}

func joinOptions(fsys vfs.FS, c *config.Broker, clusterID string) (controller.FormatOptions, error) {
	dirs, metadataDir := Directories(c, false)
	o, err := formatOptions(c, fsys, Formatting{ClusterID: clusterID, NoInitialControllers: true, IgnoreFormatted: true})
	o.Dirs = withMetadataDir(dirs, metadataDir)
	o.MetadataDir = metadataDir
	return o, err
}
