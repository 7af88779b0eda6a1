package tests

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/storage/vfs"
)

// The leader of a topic that does not sync loses records in a power failure, and returns with only a
// stale follower beside it. If it led, the complete replica would later truncate acknowledged records.
// Redpanda's article "Why fsync()" shows that loss.
func TestLostReplica_PowerFailureOfTheLeaderAlone(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		c.Set(kmsg.ConfigResourceTypeTopic, "t", "sluice.sync.enable", "false")
		c.shutDown(2)
		c.writeSegment()
		c.Disks[0] = c.Disk(1).CrashClone(vfs.CrashConfig{})
		c.Crash(1, 3)
		c.startApart(1, 2)
		c.expectLeader(-1)
		c.startApart(3)
		c.expectRecords(c.written)
	})
}
