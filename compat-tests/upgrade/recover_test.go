package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/compat-tests/sluicetest"
)

// recoverWith runs `sluice recover --apply` through the first node, after which nothing may need recovery.
func (c *cluster) recoverWith(args ...string) {
	c.t.Helper()
	command := []string{"recover", "--admin", c.nodes.Nodes[0].Admin}
	c.cli(slices.Concat(command, []string{"--apply"}, args)...)
	c.cli(command...)
}

// loseAndRecover kills the only node, and recovers from its bucket on an empty node that knows only the URL.
func (c *cluster) loseAndRecover() *cluster {
	c.nodes.Nodes[0].Kill()
	successor := oneNodeOn(c.t, current(c.t), c.nodes.bucket)
	successor.Launch()
	successor.WaitReady()
	c = connect(c.t, successor)
	c.recoverWith("--accept-loss")
	return c
}

// lead makes a node the leader of the tiered topic. The nodes' IDs begin at 1.
func (c *cluster) lead(id int) {
	c.t.Helper()
	plan := filepath.Join(c.t.TempDir(), "plan.json")
	text := fmt.Sprintf(`{"version":1,"partitions":[{"topic":%q,"partition":0,"replicas":[%d,%d,%d]}]}`, tieredTopic, id, id%3+1, (id+1)%3+1)
	c.must(os.WriteFile(plan, []byte(text), 0o600))
	c.cli("cluster", "reassign", "start", "--plan", plan)
	c.cli("cluster", "reassign", "wait")
	c.eventually(func(ctx context.Context) error {
		_, err := c.tryCLI(ctx, "cluster", "elect", tieredTopic)
		return err
	})
}

// loseReplicas kills all nodes, and removes the tiered topic's logs.
func (c *cluster) loseReplicas() {
	for _, node := range c.nodes.Nodes {
		node.Kill()
	}
	for _, node := range c.nodes.Nodes {
		c.must(os.RemoveAll(filepath.Join(node.DataDir, tieredTopic+"-0")))
	}
}

// start launches stopped nodes, and waits until they are ready.
func start(nodes []*sluicetest.Process) {
	for _, node := range nodes {
		node.Launch()
	}
	for _, node := range nodes {
		node.WaitReady()
	}
}

// Only node 1 runs the current build.
func TestRecoverInAHalfUpgradedCluster(t *testing.T) {
	t.Parallel()
	losses := map[string]func(c *cluster){
		"deleted topic": func(c *cluster) {
			deleted, err := c.admin.DeleteTopics(c.t.Context(), tieredTopic)
			c.must(err, deleted.Error())
			c.awaitBackup("after-the-deletion")
			c.recoverWith(tieredTopic, "--accept-loss")
		},
		"lost replicas": func(c *cluster) {
			c.loseReplicas()
			start(c.nodes.Nodes)
			c.recoverWith("--accept-loss")
		},
		"empty leader": func(c *cluster) {
			c.loseReplicas()
			// All logs are equally empty, so node 1 could win the election if it were running.
			start(c.nodes.Nodes[1:])
			c.eventually(func(ctx context.Context) error {
				_, electErr := c.admin.ElectLeaders(ctx, kadm.ElectLiveReplica, kadm.TopicsSet{tieredTopic: {0: {}}})
				ends, err := c.admin.ListEndOffsets(ctx, tieredTopic) // only a leader responds
				return errors.Join(electErr, err, ends.Error())
			})
			start(c.nodes.Nodes[:1])
			topics, err := c.admin.ListTopics(c.t.Context(), tieredTopic)
			c.must(err)
			if topics[tieredTopic].Partitions[0].Leader == 1 {
				c.t.Fatal("the leader does not run the release")
			}
			c.recoverWith("--accept-loss")
		},
	}
	for _, r := range slices.DeleteFunc(releases(t), release.isTooOldAPeer) {
		for name, loseAndRecover := range losses {
			t.Run(r.revision+"/"+name, func(t *testing.T) {
				t.Parallel()
				nodes := threeNodes(false)(t, r)
				nodes.Launch()
				nodes.WaitReady()
				c := connect(t, nodes)
				c.writeTiered()
				upgraded := nodes.Nodes[0]
				upgraded.Binary = sluicetest.Binary(t)
				upgraded.Restart()
				c.cli("wait", "--in-sync")
				c.lead(2)
				c.awaitBackup("before-the-loss")
				c.cli("recover", "--admin", upgraded.Admin)

				loseAndRecover(c)
				c = connect(t, nodes) // a client remembers the lost leader epochs
				c.wantCommitted(tieredTopic, tieredRecords)
				c.offload("recovered")
				c.wantCommitted(tieredTopic, tieredRecords+" recovered=1")
			})
		}
	}
}

// The release must run on, and restore from, a bucket in which this build has recovered and deleted.
func TestReleaseUsesARecoveredBucket(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.lacksMirrors) {
		t.Run(r.revision, func(t *testing.T) {
			nodes := oneNode(t, r)
			nodes.Launch()
			nodes.WaitReady()
			c := connect(t, nodes)
			c.writeTiered()
			checks := []func(*cluster){c.writeSQSSettings()}
			c.awaitBackup("last-of-the-release")

			c = c.loseAndRecover()
			checks = append(checks, c.writeCopyAndMark(current(t)))
			c.offload("recovered")
			c.awaitBackup("last-of-this-build")
			want := func(records string) {
				t.Helper()
				c.wantCommitted(tieredTopic, tieredRecords+records)
				for _, check := range checks {
					check(c)
				}
			}

			c.nodes.Nodes[0].Binary = r.binary
			c.nodes.Nodes[0].Restart()
			c.cli("restore", "--verify", "--from", c.nodes.bucket)
			c.offload("returned")
			c.awaitBackup("after-the-return")
			want(" recovered=1 returned=1")

			c = c.loseAndRestore(r, false)
			want(" recovered=1 returned=1")
		})
	}
}
