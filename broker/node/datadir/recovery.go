package datadir

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/node/kraft"
	"sluice/replication/controller"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// This file holds the operator's next step for each way in which a node can lose its storage.
// cmd/sluice/advice_test.go follows every message.

// rejoinMarker, a file in the metadata directory, lets a controller start once without its metadata
// log. That needs the operator's consent: a majority of empty voters would elect an empty leader.
const rejoinMarker = "rejoin-quorum"

const runRecover = "run `sluice recover` with this node's `--config FILE` or `--data DIR`"

const whereIsTheClusterID = "ID is the cluster's id: cluster.id in another node's meta.properties, also shown by `sluice cluster describe`"

// MetadataLogPath returns the directory of the metadata log.
func MetadataLogPath(metadataDir string) string {
	return metadataDir + "/" + logdir.MetadataTopic + "-0"
}

// howToFormat returns advice for an unformatted directory, with the command for this configuration.
func howToFormat(fsys vfs.FS, dirs []string, c *config.Broker) string {
	const command = "sluice format --config FILE --cluster-id "
	var create, join string // the flags of a controller without static voters
	if c.IsController && !kraft.Static(c) {
		create, join = " --standalone", " --no-initial-controllers"
	}
	for _, dir := range dirs {
		if m, err := checkpoint.ReadMetaProperties(fsys, dir); err == nil {
			if c.HasOtherControllers() {
				create = join
			}
			return fmt.Sprintf("if it had data, mount its volume or %s; if it is new, run `%s%s%s --ignore-formatted`", runRecover, command, m.ClusterID, create)
		}
	}
	rejoin := fmt.Sprintf("after the loss of its disks, %s; to join an existing cluster, run `%sID%s`, where %s", runRecover, command, join, whereIsTheClusterID)
	if !c.HasOtherControllers() {
		return fmt.Sprintf("for a new cluster, run `%s\"$(sluice random-uuid)\"%s`; %s", command, create, rejoin)
	}
	if join != "" {
		return rejoin + "; the node then joins as an observer (`sluice cluster quorum --help` shows how to replace its old voter entry)" +
			"; for a new cluster, see --initial-controllers in `sluice format --help`"
	}
	return rejoin + "; for a new cluster, generate one id and format every node with it"
}

// errNeedsClusterID refuses to generate a cluster id that the other nodes cannot share.
var errNeedsClusterID = errors.New("the data directory is not formatted, and this node is one of several: start it with `--cluster-id ID` (CLUSTER_ID in a container), where " +
	whereIsTheClusterID + "; for a new cluster, give every node the same id from `sluice random-uuid`")

// canRejoin reports whether other controllers may have the metadata log.
func canRejoin(c *config.Broker) bool { return c.HasOtherControllers() || !kraft.Static(c) }

// missingLogError explains a controller that is formatted but has no metadata log.
func missingLogError(c *config.Broker, dirs []string, metadataDir string) error {
	var steps []string
	if canRejoin(c) {
		steps = append(steps, fmt.Sprintf("if other controllers are running and have a leader, create the empty file `%s/%s` and start again: "+
			"this node then copies the log from them and keeps its partitions", metadataDir, rejoinMarker))
	}
	if !c.HasOtherControllers() {
		steps = append(steps, fmt.Sprintf("if this is the only controller, restore that directory from a backup, "+
			"or move `%s` away and start again to create a new, empty cluster", strings.Join(withMetadataDir(dirs, metadataDir), "` and `")))
	}
	return fmt.Errorf("the metadata log %s is missing or empty: %s. By hand: %s", MetadataLogPath(metadataDir), runRecover, strings.Join(steps, "; "))
}

// checkMetadataLog stops a controller that has lost its metadata log, unless the operator has left
// the rejoin marker. A broker without the controller role simply fetches the log again.
func checkMetadataLog(fsys vfs.FS, c *config.Broker, opened logdir.Dirs, o Options) error {
	dirs, metadataDir := Directories(c, o.Ephemeral)
	if formatted, err := isFormatted(fsys, metadataDir); err != nil {
		return err
	} else if !formatted && !o.AutoFormat {
		return fmt.Errorf("metadata log directory %s: %w: %s", metadataDir, logdir.ErrNotFormatted, howToFormat(fsys, dirs, c))
	}
	if !c.IsController {
		return nil
	}
	used := slices.ContainsFunc(opened, func(d *logdir.Dir) bool { return len(d.Partitions()) > 0 })
	missing, err := controller.LogMissing(fsys, metadataDir, used)
	if err != nil {
		return fmt.Errorf("metadata log: %w", err)
	}
	consented := fsys.Remove(metadataDir+"/"+rejoinMarker) == nil // consent covers one start
	switch {
	case !missing:
		return nil
	case !consented || !canRejoin(c):
		return missingLogError(c, dirs, metadataDir)
	}
	format, err := formatOptions(c, fsys, Formatting{ClusterID: opened[0].ClusterID(), NoInitialControllers: true, IgnoreFormatted: true})
	if err != nil {
		return err
	}
	format.Dirs, format.MetadataDir = []string{metadataDir}, metadataDir
	o.Log.Warn("metadata log is missing; rejoining the quorum with an empty log", zap.String("dir", metadataDir))
	if err := controller.Format(format); err != nil { // a separate metadata directory may be gone altogether
		return err
	}
	return controller.RecreateLog(format)
}

// alreadyFormattedError refuses to format dir, with the same advice as a start would give.
func alreadyFormattedError(fsys vfs.FS, c *config.Broker, dir string) error {
	dirs, metadataDir := Directories(c, false)
	formatted, _ := isFormatted(fsys, metadataDir) // an error here only costs the better advice
	if missing, _ := controller.LogMissing(fsys, metadataDir, false); missing && formatted && c.IsController {
		return fmt.Errorf("log directory %s is already formatted, but %w", dir, missingLogError(c, dirs, metadataDir))
	}
	return fmt.Errorf("log directory %s is already formatted; --ignore-formatted leaves it as it is and formats the others", dir)
}
