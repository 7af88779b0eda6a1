package broker

// A single node keeps its data in the data directory itself, and a Cluster in node1, node2, … within it.
// They are two clusters, so a user who adds or drops --nodes finds none of their topics, and needs the reason.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
)

// storedNodes returns the size of the Cluster that has used dir, or 0. It counts a node's voters and not
// the directories, because a user may have removed one to try the loss of a disk.
func storedNodes(dir string) int {
	for i := range MaxClusterNodes {
		var state struct{ CurrentVoters []json.RawMessage }
		text, _ := os.ReadFile(filepath.Join(nodeDir(dir, i), logdir.MetadataTopic+"-0", "quorum-state")) // its node reports a failure
		if json.Unmarshal(text, &state) == nil && len(state.CurrentVoters) > 0 {
			return len(state.CurrentVoters)
		}
	}
	return 0
}

// tellOfStoredCluster is for a single node.
func (b *Broker) tellOfStoredCluster() {
	o := b.slot.Options()
	if o.Ephemeral {
		return
	}
	for _, dir := range o.Static.LogDirs {
		if n := storedNodes(dir); n > 0 {
			b.log.Warn("the data directory also has a cluster, whose topics this single node does not serve",
				zap.String("dir", dir), zap.String("start_it_with", fmt.Sprintf("--nodes %d", n)))
		}
	}
}

// checkStoredNodes is for a Cluster of n nodes. The voters of a stored one are fixed. They would refuse
// another number in terms of a config that the user has not set, and only after formatting new nodes.
func (c Config) checkStoredNodes(n int) error {
	dir := cmp.Or(c.DataDir, c.DefaultDataDir)
	if c.Ephemeral || dir == "" {
		return nil
	}
	if stored := storedNodes(dir); stored > 0 && stored != n {
		return fmt.Errorf("%s has a cluster of %d nodes, which cannot run with %d: use --nodes %[2]d, another directory (--data DIR), or --ephemeral", dir, stored, n)
	}
	if _, err := os.Stat(filepath.Join(dir, checkpoint.MetaPropertiesFile)); err == nil {
		c.Log.Warn("the data directory also has a single node, whose topics this cluster does not serve; leave out --nodes to start that one", zap.String("dir", dir))
	}
	return nil
}
