package datadir

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	mathrand "math/rand/v2"
	"time"

	"sluice/broker/config"
	"sluice/broker/node/feature"
	"sluice/broker/node/kraft"
	"sluice/broker/security/authn"
	"sluice/protocol/ext/idepoch"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// Formatting mirrors broker.Formatting, which documents the fields.
type Formatting struct {
	ClusterID            string
	IgnoreFormatted      bool
	Levels               map[string]int16
	Features             map[string]int16
	Standalone           bool
	InitialControllers   string
	NoInitialControllers bool
	SCRAM                []string
}

// Format formats the configured directories and returns those that it wrote.
func Format(fsys vfs.FS, loaded *config.Broker, f Formatting) ([]string, error) {
	dirs, metadataDir := Directories(loaded, false)
	o, err := formatOptions(loaded, fsys, f)
	if err != nil {
		return nil, err
	}
	var unformatted []string
	for _, dir := range withMetadataDir(dirs, metadataDir) {
		formatted, err := isFormatted(fsys, dir)
		switch {
		case err != nil:
			return nil, advise(err)
		case !formatted && dir == dirs[0] && !loaded.IsSet("log.dirs") && !loaded.IsSet("log.dir"):
			return nil, fmt.Errorf("log.dirs is not set, and the system may empty its default, %s: set log.dirs in the file", dir)
		case !formatted:
			unformatted = append(unformatted, dir)
		case !f.IgnoreFormatted:
			return nil, alreadyFormattedError(fsys, loaded, dir)
		}
	}
	o.Dirs, o.MetadataDir = withMetadataDir(dirs, metadataDir), metadataDir
	return unformatted, advise(controller.Format(o))
}

// LacksMetadata reports whether Format would write the metadata directory, and with it the voters.
func LacksMetadata(fsys vfs.FS, c *config.Broker) bool {
	_, metadataDir := Directories(c, false)
	formatted, err := isFormatted(fsys, metadataDir)
	return err == nil && !formatted
}

// formatOptions validates f against the configuration. The caller fills in the directories.
func formatOptions(c *config.Broker, fsys vfs.FS, f Formatting) (controller.FormatOptions, error) {
	o := controller.FormatOptions{
		FS: fsys, ClusterID: f.ClusterID, NodeID: metadata.BrokerID(c.NodeID), Controller: c.IsController,
		IgnoreFormatted: f.IgnoreFormatted, Random: rand.Reader, NowMs: time.Now().UnixMilli(),
	}
	var err error
	o.Features, err = feature.Bootstrap(f.Levels, f.Features)
	if err != nil {
		return o, err
	}
	o.Records, err = scramRecords(f.SCRAM, o.Features)
	if err != nil {
		return o, fmt.Errorf("--add-scram: %w", err)
	}
	static := kraft.Static(c)
	if level, ok := f.Features[metadata.FeatureKRaftVersion]; ok && (level == 0) != static {
		return o, fmt.Errorf("%s is 0 with fixed voters (controller.quorum.voters) and 1 without, not %d", metadata.FeatureKRaftVersion, level)
	}
	switch {
	case static && (f.Standalone || f.InitialControllers != ""):
		return o, errors.New("--standalone and --initial-controllers require a dynamic quorum: set controller.quorum.bootstrap.servers," +
			" and remove controller.quorum.voters if it is set")
	case f.Standalone && f.InitialControllers != "" || f.NoInitialControllers && (f.Standalone || f.InitialControllers != ""):
		return o, errors.New("only one of --standalone, --initial-controllers and --no-initial-controllers can be given")
	case f.Standalone && !c.IsController:
		return o, errors.New("--standalone is for a controller")
	case f.Standalone:
		o.Voters, err = kraft.StandaloneVoter(c)
	case f.InitialControllers != "":
		o.Voters, err = kraft.ParseInitialControllers(f.InitialControllers, c.ControllerListenerName())
	case c.IsController && !static && !f.NoInitialControllers:
		return o, errors.New("controller.quorum.voters is not set on this controller: add --standalone if the cluster begins with this controller alone, else --initial-controllers or --no-initial-controllers")
	}
	o.Dynamic = !static
	for _, v := range o.Voters {
		if v.ID == c.NodeID {
			o.DirectoryID = v.DirectoryID
		}
	}
	return o, err
}

func scramRecords(specs []string, features []metadata.Feature) ([]logrecord.ClusterRecord, error) {
	for _, f := range features {
		if len(specs) > 0 && f.Name == metadata.FeatureMetadataVersion && f.Bootstrap < metadata.LevelScram {
			return nil, errors.New("SCRAM requires metadata.version 3.5-IV2 or later")
		}
	}
	var records []logrecord.ClusterRecord
	for _, spec := range specs {
		record, err := authn.ParseCredential(spec)
		if err != nil {
			return nil, err
		}
		records = append(records, record)
	}
	return records, nil
}

func isFormatted(fsys vfs.FS, dir string) (bool, error) {
	switch _, err := checkpoint.ReadMetaProperties(fsys, dir); {
	case err == nil:
		return true, nil
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	default:
		return false, fmt.Errorf("log directory %s: %w", dir, err)
	}
}

// formatEmpty formats the directories if none is formatted, generating a cluster id if needed. A
// lone controller without static voters starts its own quorum.
func formatEmpty(fsys vfs.FS, dirs []string, metadataDir string, c *config.Broker, opening Options) error {
	for _, dir := range dirs {
		if formatted, err := isFormatted(fsys, dir); err != nil || formatted {
			return err
		}
	}
	if err := refuseForeign(fsys, dirs, metadataDir); err != nil {
		return err
	}
	standalone := c.IsController && !kraft.Static(c)
	if standalone && c.HasOtherControllers() { // a second quorum would split the cluster
		return fmt.Errorf("the data directory is not formatted, and this controller is one of several without controller.quorum.voters: %s", howToFormat(fsys, dirs, c))
	}
	clusterID := opening.ClusterID
	if clusterID == "" {
		if c.HasOtherControllers() {
			return errNeedsClusterID
		}
		id, err := uuid.New(rand.Reader)
		if err != nil {
			return err
		}
		clusterID = id.String()
	}
	o, err := formatOptions(c, fsys, Formatting{ClusterID: clusterID, Standalone: standalone})
	if err == nil {
		o.Dirs, o.MetadataDir = dirs, metadataDir
		if opening.Dev {
			o.Records = append(o.Records, randomProducerIDs())
		}
		err = controller.Format(o)
	}
	if err != nil {
		return fmt.Errorf("cannot prepare the data directory: %w", err)
	}
	return nil
}

// randomProducerIDs returns the record with which a new cluster starts at a random producer ID.
// Applications outlive a development cluster's data. If a new producer got the ID of one that still
// runs, a partition would drop the batches of one as duplicates of the other's.
func randomProducerIDs() logrecord.ClusterRecord {
	return &logrecord.ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: idepoch.FirstProducerID(mathrand.Uint64())}
}

// refuseForeign fails if an unformatted directory has subdirectories named like partitions, such as
// project-2026, which a new cluster would rename as strays. A directory with a metadata log is
// exempt: it belongs to a broker whose meta.properties is missing.
func refuseForeign(fsys vfs.FS, dirs []string, metadataDir string) error {
	if _, err := fsys.Stat(metadataDir + "/" + logdir.MetadataTopic + "-0"); err == nil {
		return nil
	}
	for _, dir := range dirs {
		entries, err := fsys.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("log directory %s: %w", dir, err)
		}
		for _, e := range entries {
			if _, kind, err := logdir.ParseDirName(e.Name()); err == nil && kind != logdir.Stray && e.IsDir() {
				return fmt.Errorf("%s contains the directory %s, which a new cluster would mistake for a partition and rename: choose "+
					"an empty directory (--data DIR, or log.dirs)", dir, e.Name())
			}
		}
	}
	return nil
}
