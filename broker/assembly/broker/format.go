package broker

import (
	"context"

	"sluice/broker/node"
	"sluice/broker/node/datadir"
	"sluice/storage/vfs"
)

// Formatting holds the options of Format.
type Formatting struct {
	ClusterID       string
	IgnoreFormatted bool // skip formatted directories instead of failing
	// Levels are the initial feature levels; nil selects this release's. kraft.version follows from
	// the voters.
	Levels map[string]int16
	// Features overrides individual levels.
	Features map[string]int16
	// A controller without static voters needs exactly one of the following (KIP-853).
	Standalone           bool   // this node is the only initial voter
	InitialControllers   string // comma-separated ID@HOST:PORT:DIRECTORY-ID
	NoInitialControllers bool   // this node joins an existing quorum
	// SCRAM lists initial credentials, each as SCRAM-SHA-256=[name=alice,password=secret].
	SCRAM []string
}

// Format formats the configured directories and returns those that it wrote. With Standalone, it
// first asks controller.quorum.bootstrap.servers, and fails if the cluster already has a quorum.
// It is for this module's commands, and can change in any release.
func Format(c Config, f Formatting) ([]string, error) {
	o, err := c.NodeOptions()
	if err != nil {
		return nil, err
	}
	if f.Standalone && datadir.LacksMetadata(vfs.OS(), o.Static) {
		if err := node.CheckStandalone(context.Background(), o, f.ClusterID); err != nil {
			return nil, err
		}
	}
	return datadir.Format(vfs.OS(), o.Static, datadir.Formatting(f))
}
