package upgrade

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kadm"
)

// awaitObject waits until the bucket has an object whose key matches a pattern.
func (c *cluster) awaitObject(pattern string) {
	c.t.Helper()
	c.eventually(func(context.Context) error {
		found, err := filepath.Glob(filepath.Join(c.nodes.bucketDir(), pattern))
		if len(found) == 0 {
			return errors.Join(fmt.Errorf("the bucket has no %s", pattern), err)
		}
		return nil
	})
}

// writeCopyAndMark gives the bucket a compacted topic's copy, and a tiered topic whose first
// segment is deleted. Its result checks a cluster that is restored from them.
func (c *cluster) writeCopyAndMark(writer release) func(*cluster) {
	const copied, purged = "copied", "purged"
	c.createTopic(copied, 1, "cleanup.policy=compact")
	c.produce(c.client, record(copied, "a", "1"), record(copied, "b", "1"))

	c.createTopic(purged, 1, "remote.storage.enable=true", "retention.ms=-1")
	c.roll(purged, "deleted")
	kept := record(purged, "kept", "1")
	c.produce(c.client, kept)
	c.roll(purged, "kept")
	c.awaitObject(purged + "-*/0/00000000000000000001-*.rsm-manifest")
	deleted, err := c.admin.DeleteRecords(c.t.Context(), kadm.Offsets{purged: {0: {Topic: purged, At: kept.Offset}}})
	c.must(err, deleted.Error())

	c.awaitObject("sluice-terms/*")
	if writer.lacksHistory() {
		c.awaitObject("sluice-state/*/starts/*/0")
	} else {
		c.awaitObject("sluice-state/*/grace/*/0")
		c.awaitObject("sluice-heartbeats/*")
		// A restore takes every group back to before the records that were not uploaded.
		c.cli("config", "set", "topic", purged, "sluice.remote.upload.max.age.ms=1000")
		c.awaitObject(purged + "-*/0/00000000000000000004-*.rsm-manifest")
	}
	c.awaitObject("sluice-state/*/compacted/*/0/*.batches")
	return func(c *cluster) {
		c.wantCommitted(copied, "a=1 b=1")
		c.wantCommitted(purged, "kept=1")
		starts, err := c.admin.ListStartOffsets(c.t.Context(), purged)
		c.must(err, starts.Error())
		if got := starts[purged][0].Offset; got != kept.Offset {
			c.t.Errorf("%s starts at offset %d, want %d", purged, got, kept.Offset)
		}
	}
}

// fork gives the bucket two histories with different records at one offset: a restored cluster uploads
// "abandoned", and then c takes the bucket back and uploads "forked".
func (c *cluster) fork(r release) {
	other := c.loseAndRestore(r, false)
	other.offload("abandoned")
	other.nodes.Nodes[0].Kill()

	c.nodes.Launch()
	c.nodes.WaitReady()
	c.cli("restore", "--take-over", "--accept-loss", "--admin", c.nodes.Nodes[0].Admin)
	c.cli("restore", "--confirm", "--admin", c.nodes.Nodes[0].Admin)
	c.offload("forked")
	c.awaitBackup("last-of-the-fork")
	c.awaitObject("sluice-state/*/*.fork.json.gz")
}
