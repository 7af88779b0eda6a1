package upgrade

import (
	"encoding/json"
	"slices"
	"syscall"
	"testing"
)

// A storedState is an entry of `sluice recover --history`.
type storedState struct {
	Key     string
	Term    int64
	Topics  int
	Damaged bool
}

// history returns the bucket's states, the newest first, as the first node's binary reads them.
func (c *cluster) history() []storedState {
	c.t.Helper()
	var listed []storedState
	c.must(json.Unmarshal(c.cli("recover", "--history", "--from", c.nodes.bucket, "--output", "json"), &listed))
	if len(listed) == 0 {
		c.t.Fatal("the bucket has no state")
	}
	return listed
}

func TestReleaseHistoryRestoresADeletedTopic(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.lacksHistory) {
		t.Run(r.revision, func(t *testing.T) {
			nodes := oneNode(t, r)
			nodes.Launch()
			nodes.WaitReady()
			c := connect(t, nodes)
			c.writeTiered()
			c.awaitBackup("before-the-deletion")
			earlier := c.history()[0]
			deleted, err := c.admin.DeleteTopics(t.Context(), tieredTopic)
			c.must(err, deleted.Error())
			c.awaitBackup("after-the-deletion")

			nodes.upgrade(t, syscall.SIGTERM)
			if states := c.history(); !slices.Contains(states[1:], earlier) {
				t.Fatalf("the earlier states lack %+v: %+v", earlier, states)
			}
			c.recoverWith(tieredTopic, "--state", earlier.Key, "--accept-loss")
			connect(t, nodes).wantCommitted(tieredTopic, tieredRecords) // a client remembers the deleted topic
		})
	}
}
