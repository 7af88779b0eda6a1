package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/compat-tests/sluicetest"
)

const (
	tieredTopic = "tiered"
	// tieredRecords is what writeTiered commits.
	tieredRecords = "first=1 committed=1 last=1"
)

// writeTiered leaves several segments, one with an aborted transaction, only in the bucket.
func (c *cluster) writeTiered() {
	c.createTopic(tieredTopic, 1, "remote.storage.enable=true", "retention.ms=-1", "local.retention.ms=1000", "sluice.remote.upload.max.age.ms=1000")
	c.produce(c.client, record(tieredTopic, "first", "1"))
	c.roll(tieredTopic, "release")
	for id, end := range map[string]kgo.TransactionEndTry{"aborted": kgo.TryAbort, "committed": kgo.TryCommit} {
		producer := c.newClient(kgo.TransactionalID("tiered-" + id))
		c.must(producer.BeginTransaction())
		c.produce(producer, record(tieredTopic, id, "1"))
		c.must(producer.EndTransaction(c.t.Context(), end))
	}
	c.offload("last")
	c.wantCommitted(tieredTopic, tieredRecords)
}

// offload writes a record, and waits until the leader has uploaded it and deleted all its segments.
func (c *cluster) offload(key string) {
	c.t.Helper()
	const earliestLocal = -4
	r := record(tieredTopic, key, "1")
	c.produce(c.client, r)
	c.eventually(func(ctx context.Context) error {
		request := kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: tieredTopic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: earliestLocal}},
		}}}
		response, err := request.RequestWith(ctx, c.client)
		if err != nil {
			return err
		}
		if p := response.Topics[0].Partitions[0]; p.Offset <= r.Offset {
			return errors.Join(fmt.Errorf("the local log starts at %d, not after %d", p.Offset, r.Offset), kerr.ErrorForCode(p.ErrorCode))
		}
		return nil
	})
}

func tiered(c *cluster) func() {
	c.writeTiered()
	return func() {
		c.wantCommitted(tieredTopic, tieredRecords)
		c.offload("new")
		c.wantCommitted(tieredTopic, tieredRecords+" new=1")
	}
}

// Release b3d8959f never trims __remote_log_metadata, but every release must read it after a roll-back.
func TestReleaseReadsATrimmedList(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.lacksServices) {
		t.Run(r.revision, func(t *testing.T) {
			nodes := oneNode(t, current(t))
			nodes.Launch()
			nodes.WaitReady()
			c := connect(t, nodes)
			c.writeTiered()
			c.trimList()
			c.offload("trimmed")

			nodes.Nodes[0].Binary = r.binary
			nodes.Nodes[0].Restart()
			c.wantCommitted(tieredTopic, "trimmed=1")
			c.offload("returned")
			c.wantCommitted(tieredTopic, "trimmed=1 returned=1")

			nodes.upgrade(t, syscall.SIGTERM)
			c.wantCommitted(tieredTopic, "trimmed=1 returned=1")
		})
	}
}

// trimList deletes all records of the tiered topic, and waits until the list has dropped its first segments.
func (c *cluster) trimList() {
	const list = "__remote_log_metadata"
	_, err := c.admin.AlterBrokerConfigs(c.t.Context(), []kadm.AlterConfig{{Name: "sluice.tiered.delete.grace.ms", Value: new("0")}})
	c.must(err)
	ends, err := c.admin.ListEndOffsets(c.t.Context(), tieredTopic)
	c.must(errors.Join(err, ends.Error()))
	deleted, err := c.admin.DeleteRecords(c.t.Context(), ends.Offsets())
	c.must(errors.Join(err, deleted.Error()))
	c.eventually(func(ctx context.Context) error {
		starts, err := c.admin.ListStartOffsets(ctx, list)
		for _, start := range starts[list] {
			if start.Offset > 0 {
				return nil
			}
		}
		return errors.Join(errors.New("no partition of the list is trimmed"), err)
	})
}

// The steps are those of docs/operate/restore.md.
func TestReleaseBucketsRestore(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.lacksServices) {
		variants := map[string]restoreVariant{"with a new ID": {}, "with the old ID": {keepID: true}, "after an upgrade": {upgradeFirst: true}}
		variants["by sluice recover"] = restoreVariant{byRecover: true, forked: !r.lacksMirrors()}
		if !r.lacksMirrors() {
			variants["with a new ID"] = restoreVariant{forked: true}
		}
		for name, variant := range variants {
			t.Run(r.revision+"/"+name, func(t *testing.T) {
				t.Parallel()
				testRestore(t, r, variant)
			})
		}
	}
}

type restoreVariant struct {
	keepID       bool // the new cluster has the lost one's ID
	upgradeFirst bool // the lost cluster last ran the current build
	forked       bool // the lost cluster has taken its bucket back from a restored copy
	byRecover    bool // the operator runs `sluice recover` instead of `sluice restore`
}

func testRestore(t *testing.T, r release, variant restoreVariant) {
	lost := oneNode(t, r)
	lost.Launch()
	lost.WaitReady()
	c := connect(t, lost)
	c.writeTiered()
	checks := []func(*cluster){c.writeSchemas(), c.writeSQSSettings()}
	if !r.lacksMirrors() {
		checks = append(checks, c.writeCopyAndMark(r))
	}
	c.setPassword("create", "alice", "secret")
	work := sluicetest.BeginWork(t, lost.forWork(r))
	c.must(c.admin.CommitAllOffsets(t.Context(), "readers", kadm.Offsets{tieredTopic: {0: {Topic: tieredTopic, At: 1, LeaderEpoch: -1}}}))
	c.awaitBackup("last-of-the-release")
	records := tieredRecords
	if variant.upgradeFirst {
		lost.upgrade(t, syscall.SIGTERM)
		c.offload("upgraded")
		c.awaitBackup("last-of-this-build")
		records += " upgraded=1"
	}
	if variant.forked {
		c.fork(r)
		records += " forked=1"
	}
	if variant.byRecover {
		c = c.loseAndRecover()
	} else {
		c = c.loseAndRestore(current(t), variant.keepID)
	}
	c.skippedIDs = idsPerLoss // the lost cluster may have issued them after its last state
	if variant.forked && !r.lacksIDEpochs() {
		c.skippedIDs += 2 * idsPerLoss // the restore of the copy, and the take-over
	}

	c.wantCommitted(tieredTopic, records)
	for _, check := range checks {
		check(c)
	}
	c.wantAs(scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism(), "the login", nil, (*kgo.Client).Ping)
	offsets, err := c.admin.FetchOffsets(t.Context(), "readers")
	c.must(err)
	if committed, _ := offsets.Lookup(tieredTopic, 0); committed.At != 1 {
		t.Errorf("the group's offsets are %v", offsets)
	}
	c.offload("restored")
	c.wantCommitted(tieredTopic, records+" restored=1")
	work.Move(c.nodes.forWork(r))
	work.Audit()
}

// loseAndRestore kills the only node, and restores its bucket on an empty node of a release.
func (c *cluster) loseAndRestore(r release, keepID bool) *cluster {
	t, lost := c.t, c.nodes
	metadata, err := c.admin.Metadata(t.Context())
	c.must(err)
	lost.Nodes[0].Kill()

	successor := oneNodeOn(t, r, lost.bucket)
	node := successor.Nodes[0]
	if keepID {
		node.Args = append(node.Args, "--cluster-id", metadata.Cluster)
	} else {
		node.Args = append(node.Args, setFlags("sluice.tiered.previous.owner="+metadata.Cluster)...)
	}
	c = connect(t, successor)
	if report := string(c.cli("restore", "--dry-run", "--from", lost.bucket)); !strings.Contains(report, metadata.Cluster) {
		t.Errorf("the report lacks the old cluster's ID %s:\n%s", metadata.Cluster, report)
	}
	successor.Launch()
	successor.WaitReady()
	c.cli("restore", "--admin", node.Admin)
	return c
}

// awaitBackup waits until the bucket has a state with all earlier changes, and so with a new topic.
func (c *cluster) awaitBackup(topic string) {
	c.t.Helper()
	c.createTopic(topic, 1)
	c.eventually(func(ctx context.Context) error {
		report, err := c.tryCLI(ctx, "restore", "--dry-run", "--from", c.nodes.bucket, "--output", "json")
		if err == nil && !strings.Contains(string(report), topic) {
			return fmt.Errorf("the newest state lacks topic %s:\n%s", topic, report)
		}
		return err
	})
}
