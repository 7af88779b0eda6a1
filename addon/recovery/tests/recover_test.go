package tests

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/recovery"
	"sluice/addon/recovery/plan"
	"sluice/broker/brokertest"
	"sluice/client/quorum"
	"sluice/protocol/ext/idepoch"
	"sluice/storage/checkpoint"
)

// A run of `sluice recover` in a procedure, which starts its node afterwards. With report, it writes one instead.
type invocation struct {
	node  int32
	flags []string
}

func on(node int32, flags ...string) invocation { return invocation{node, flags} }

// TestRecover_Procedures runs the shortest procedure for each loss of a three-node cluster with a bucket. The
// manual gives their lengths.
func TestRecover_Procedures(t *testing.T) {
	t.Parallel()
	const apply, accept, report = "--apply", "--accept-loss", "--report"
	both := []string{brokertest.DataDir, siteMetadataDir}
	for name, c := range map[string]struct {
		nodes    []int32
		dirs     []string
		bucket   bool // is lost
		commands []invocation
	}{
		"a disk":            {[]int32{2}, both[:1], false, []invocation{on(2, apply), on(anywhere, apply)}},
		"a node":            {[]int32{2}, both, false, []invocation{on(2, apply), on(anywhere, apply)}},
		"a metadata log":    {[]int32{2}, both[1:], false, []invocation{on(2, apply), on(anywhere, apply)}},
		"the bucket":        {nil, nil, true, []invocation{on(anywhere, apply)}},
		"all data disks":    {[]int32{1, 2, 3}, both[:1], false, []invocation{on(1, apply), on(2, apply), on(3, apply), on(anywhere, apply, accept)}},
		"the quorum":        {[]int32{2, 3}, both, false, []invocation{on(1), on(1, apply, accept), on(2, apply), on(3, apply), on(anywhere, apply, accept)}},
		"everything":        {[]int32{1, 2, 3}, both, false, []invocation{on(1, apply, accept), on(2, apply), on(3, apply), on(anywhere, apply, accept)}},
		"all metadata logs": {[]int32{1, 2, 3}, both[1:], false, []invocation{on(2, report), on(3, report), on(1, apply, accept), on(2, apply), on(3, apply), on(anywhere, apply, accept)}},
	} {
		t.Run(name, func(t *testing.T) {
			atDisaster(t, 3, false, true, func(d *disaster) {
				d.create("tiered", 2, 1, 2, 3)
				d.alter("tiered", "remote.storage.enable", "true")
				d.send("kept", "tiered")
				work := d.BeginWork("remote.storage.enable=true")
				d.Settle(30 * time.Second)
				d.Audit(work) // the bucket lacks this round
				d.Crash(c.nodes...)
				for _, dir := range c.dirs {
					d.wipe(dir, c.nodes...)
				}
				if c.bucket {
					d.emptyBucket()
				}
				if outcome := d.invokeAll(c.commands); outcome.Status != recovery.Healthy {
					d.Fatalf("the cluster is %s: %s", outcome.Status, describePlan(outcome.Plan))
				}
				if got := d.read("tiered"); !slices.Equal(got, []string{"kept"}) {
					d.Errorf("the topic has %v", got)
				}
				if voters := d.voters(); voters != siteVoters {
					d.Errorf("the quorum has %d voters", voters)
				}
				d.Audit(work)
			})
		})
	}
}

// invokeAll stops a node before a command changes it, and starts it afterwards.
func (d *disaster) invokeAll(commands []invocation) (last *recovery.Outcome) {
	d.reports = map[int32][]byte{}
	for _, c := range commands {
		changes := c.node != anywhere && slices.Contains(c.flags, "--apply")
		switch {
		case slices.Contains(c.flags, "--report"):
			d.takeStep(plan.Step{Action: plan.Report}, c.node)
		case changes:
			d.Halt(c.node)
			d.command(c.node, c.flags...)
			d.takeStep(plan.Step{Action: plan.Start}, c.node)
		default:
			last = d.command(c.node, c.flags...)
		}
	}
	return last
}

func (d *disaster) voters() (n int) {
	d.withClient(10*time.Second, func(ctx context.Context, client *kgo.Client) {
		q, err := quorum.Describe(ctx, client)
		d.Must(err)
		n = len(q.CurrentVoters)
	})
	return n
}

func (d *disaster) alter(topic, key, value string) {
	d.admin(func(ctx context.Context, admin *kadm.Client) {
		_, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, topic)
		d.Must(err)
	})
}

func TestRecover_ADeletedTopicComesBackOnlyByName(t *testing.T) {
	t.Parallel()
	atDisaster(t, 3, false, true, func(d *disaster) {
		d.create("tiered", 2, 1, 2, 3)
		d.alter("tiered", "remote.storage.enable", "true")
		d.send("kept", "tiered")
		d.Settle(30 * time.Second)
		d.admin(func(ctx context.Context, admin *kadm.Client) {
			_, err := admin.DeleteTopic(ctx, "tiered")
			d.Must(err)
		})
		d.Settle(15 * time.Second)
		if outcome := d.command(anywhere, "--apply"); outcome.Status != recovery.Healthy || len(outcome.Done) > 0 || len(outcome.Notes) != 1 {
			d.Fatalf("%s after %v, with the notes %v", outcome.Status, outcome.Done, outcome.Notes)
		}
		// The loss of everything in between does not end the grace period.
		d.Crash(1, 2, 3)
		d.wipe(brokertest.DataDir, 1, 2, 3)
		d.wipe(siteMetadataDir, 1, 2, 3)
		d.recover()
		if notes := d.command(anywhere).Notes; len(notes) != 1 {
			d.Fatalf("the notes are %v", notes)
		}
		d.topics = []string{"tiered"}
		for _, want := range []string{"healthy true", "healthy false"} {
			if outcome := d.command(anywhere, "--apply", "--accept-loss"); fmt.Sprint(outcome.Status, " ", len(outcome.Done) > 0) != want {
				d.Fatalf("%s after %v", outcome.Status, outcome.Done)
			}
		}
		if got := d.read("tiered"); !slices.Equal(got, []string{"kept"}) {
			d.Errorf("the topic has %v", got)
		}
	})
}

// A look must leave every file as it is, whatever it plans.
func TestRecover_ALookChangesNothing(t *testing.T) {
	t.Parallel()
	atDisaster(t, 3, false, false, func(d *disaster) {
		d.create("plain", 2, 1, 2, 3)
		d.send("kept", "plain")
		d.Crash(1, 2, 3)
		d.damageMetadata(2)
		d.wipe(siteMetadataDir, 3)
		for _, id := range d.IDs() {
			before := fmt.Sprint(brokertest.ReadDisk(d.T, d.Disk(id), "/"))
			for _, flags := range [][]string{nil, {"--apply"}} { // each of the plans needs consent or another node
				if outcome := d.command(id, flags...); outcome.Status == recovery.Healthy || fmt.Sprint(brokertest.ReadDisk(d.T, d.Disk(id), "/")) != before {
					d.Errorf("%v on node %d is %s, or has changed a file", flags, id, outcome.Status)
				}
			}
		}
	})
}

// After a recovery, the start of a controller's log names it as the only voter. It must not return to that.
func TestRecover_ASalvagedLogBeginsNoSecondQuorum(t *testing.T) {
	t.Parallel()
	for _, byHand := range []bool{false, true} {
		atDisaster(t, 3, false, false, func(d *disaster) {
			d.lose(2, 3)
			d.gone[2], d.gone[3] = false, false
			d.invokeAll([]invocation{on(1), on(1, "--apply", "--accept-loss")})
			for i := range 100 { // so that the middle of the log precedes the other voters
				d.create(fmt.Sprint("early", i), 1, 1)
			}
			d.invokeAll([]invocation{on(2, "--apply"), on(3, "--apply"), on(anywhere, "--apply", "--accept-loss")})
			d.Crash(1)
			d.damageMetadata(1)
			d.Settle(10 * time.Second)
			d.create("late", 1, 2, 3)
			if byHand {
				d.Must(checkpoint.WriteFile(d.Disk(1), siteMetadataDir+"/__cluster_metadata-0/discard-damaged", nil))
			} else {
				d.command(1, "--apply")
			}
			d.run(1)
			d.await("node 1 to follow the others", func() bool {
				if d.Node(1) == nil {
					return false
				}
				_, follows := d.Internals(1).Image().Topic("late")
				return follows
			})
		})
	}
}

func TestRecover_ANewClusterToATime(t *testing.T) {
	t.Parallel()
	atDisaster(t, 3, false, true, func(d *disaster) {
		d.create("tiered", 2, 1, 2, 3)
		d.alter("tiered", "remote.storage.enable", "true")
		d.send("early", "tiered")
		d.Settle(30 * time.Second)
		d.at = time.Now()
		d.Settle(10 * time.Second)
		d.send("late", "tiered")
		d.create("later", 2, 1, 2, 3)
		d.Settle(30 * time.Second)
		d.Crash(1, 2, 3)
		d.wipe(brokertest.DataDir, 1, 2, 3)
		d.wipe(siteMetadataDir, 1, 2, 3)
		outcome := d.invokeAll([]invocation{on(1, "--apply", "--accept-loss"), on(2, "--apply"), on(3, "--apply"), on(anywhere, "--apply", "--accept-loss")})
		again := d.command(anywhere)
		d.at = time.Time{}
		d.Settle(30 * time.Second)
		afterwards := d.command(anywhere, "--apply")
		_, hasLater := d.partitions()["later"]
		const want = "healthy needs-operator healthy [] [early] false"
		if got := fmt.Sprint(outcome.Status, " ", again.Status, " ", afterwards.Status, " ", afterwards.Done, d.read("tiered"), hasLater); got != want {
			d.Errorf("got %s, want %s", got, want)
		}
	})
}

// The records that only the bucket had go with it. Consumers and new replicas must get past them.
func TestRecover_ALostBucketWithOffloadedRecords(t *testing.T) {
	t.Parallel()
	atDisaster(t, 3, false, true, func(d *disaster) {
		d.create("tiered", 2, 1, 2, 3)
		d.alter("tiered", "remote.storage.enable", "true")
		d.alter("tiered", "local.retention.ms", "1000")
		d.send("offloaded", "tiered")
		d.Settle(30 * time.Second)
		d.alter("tiered", "local.retention.ms", "-2")
		d.send("local", "tiered")
		d.Crash(2)
		d.wipe(brokertest.DataDir, 2)
		d.emptyBucket()
		d.recover()
		named := slices.ContainsFunc(d.named, func(loss plan.Loss) bool { return strings.HasPrefix(loss.Text, "tiered-0: offsets 0 to 0,") })
		if got := d.read("tiered"); !named || !slices.Equal(got, []string{"local"}) {
			d.Errorf("the topic has %v after the losses %v", got, d.named)
		}
	})
}

// Clients may still hold the IDs of a history that the cluster has left.
func TestRecover_SkipsTheIDsOfAnotherHistory(t *testing.T) {
	t.Parallel()
	atDisaster(t, 4, false, false, func(d *disaster) {
		epoch := func() idepoch.Epoch {
			d.Settle(5 * time.Second)
			return idepoch.Of(d.Internals(1).Image().NextProducerID())
		}
		d.Halt(d.IDs()...)
		backup := brokertest.CloneDisks(d.Disks)
		d.run(d.IDs()...)
		d.await("the start", d.healthy)
		for i := range 20 {
			d.create(fmt.Sprint("later", i), 1, 4)
		}
		d.Halt(d.IDs()...)
		copy(d.Disks, backup[:siteVoters])
		d.run(1, 2, 3)
		d.Settle(15 * time.Second)
		d.command(4, "--apply", "--accept-loss")
		afterDiscard := epoch()
		own, err := d.onNode(1)
		d.Must(err)
		d.Must(own.SkipIDs(d.Context()))
		if onRequest := epoch(); afterDiscard != 1 || onRequest != 2 {
			d.Errorf("the ID epochs are %d and %d", afterDiscard, onRequest)
		}
	})
}

func TestRecover_MovesGroupsBackToTheEnd(t *testing.T) {
	t.Parallel()
	atDisaster(t, 4, false, false, func(d *disaster) {
		d.create("single", 1, 4)
		d.send("lost", "single")
		d.commit("billing", "single", 1)
		d.Crash(4)
		d.wipe(brokertest.DataDir, 4)
		d.recover()
		d.Equal(d.position("billing", "single"), "0")
	})
}

func TestRecover_MovesIdleGroupsBackBesideABusyOne(t *testing.T) {
	t.Parallel()
	atDisaster(t, 3, false, false, func(d *disaster) {
		d.create("t", 1, 1)
		d.commit("busy", "t", 1)
		d.commit("idle", "t", 1)
		defer d.join("busy").Close()
		d.withClient(time.Minute, func(ctx context.Context, client *kgo.Client) {
			cluster := &recovery.Cluster{Connect: func(context.Context) (*kgo.Client, error) { return client, nil }, Timeout: 10 * time.Second}
			planned, err := cluster.Plan(ctx)
			d.Must(err)
			d.Contains(cluster.Do(ctx, planned.Steps[0]), "if group busy has members")
		})
		d.Equal(d.position("idle", "t"), "0")
	})
}

func TestRecover_ConsentReachesOnlyTheNamedTopic(t *testing.T) {
	t.Parallel()
	atDisaster(t, 5, false, true, func(d *disaster) {
		d.create("payments", 1, 4, 5)
		d.create("notes", 2, 1, 2, 3)
		d.alter("notes", "remote.storage.enable", "true")
		d.send("early", "payments", "notes")
		d.Settle(30 * time.Second)
		d.admin(func(ctx context.Context, admin *kadm.Client) { d.Must(admin.DeleteTopic(ctx, "notes")) })
		d.Halt(5)
		d.await("the ISR to shrink", func() bool { return len(d.partitions()["payments"].ISR) == 1 })
		d.send("late", "payments")
		d.Halt(4)
		d.run(5)
		d.Settle(20 * time.Second)

		d.topics = []string{"notes"}
		status := d.command(anywhere, "--apply", "--accept-loss").Status
		d.run(4)
		d.await("the leader's return", d.healthy)
		const want = "needs-operator [] [early] [early late]"
		if got := fmt.Sprint(status, " ", d.named, d.read("notes"), d.read("payments")); got != want {
			d.Errorf("got %s, want %s", got, want)
		}
	})
}
