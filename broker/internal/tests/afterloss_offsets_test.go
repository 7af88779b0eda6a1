package tests

// The cases of package afterloss that concern the offsets of consumer groups.

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/broker/afterloss"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/storage/vfs"
)

func TestAfterLoss_GroupsGetTheNewRecordsOrAreReported(t *testing.T) {
	runLossy(t, 1, func(c lossy) {
		withoutEpochs := kgo.MaxVersions(kversion.V2_0_0())
		c.sendEach("t", "a", "b", "c")
		c.readAs("old", "a b c", withoutEpochs)
		c.readAs("kip-848", "a b c", kgo.ServerSideBalancer())
		c.setOffset("by hand", 3)
		c.Pass(time.Second)
		c.lose("t-0", 2)
		c.sendEach("t", "d", "e", "f")
		c.Pass(time.Second)
		c.readAs("old", "d e f", withoutEpochs)
		c.readAs("kip-848", "d e f", kgo.ServerSideBalancer())

		const repair = "sluice group reset --topic t:0 --to 1 'by hand'"
		c.Logged("the group skips new ones", "command", repair)
		c.StopNodes()
		c.StartNodes()
		c.Contains(c.skipping(), repair)
		c.Equal(c.offsetOf("by hand"), "3")
		c.Set(kmsg.ConfigResourceTypeTopic, "t", "sluice.delete.on.ack.enable", "true")
		c.Equal(c.logStart("t"), "1")

		c.setOffset("by hand", 1)
		c.Equal(c.skipping(), "[]")
		c.readAs("by hand", "d e f")
		c.Equal(c.logStart("t"), "4")
	})
}

func TestAfterLoss_AnOldOffsetThatIsCommittedLateIsLowered(t *testing.T) {
	runLossy(t, 1, func(c lossy) {
		c.sendEach("t", "a", "b", "c")
		c.lose("t-0", 2)
		member := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		c.Must(member.PollFetches(c.Context()).Err())
		c.Pass(10 * time.Minute)
		c.Must(member.CommitRecords(c.Context(), &kgo.Record{Topic: "t", Offset: 2, LeaderEpoch: -1}))
		member.Close()
		var assigned kadm.Offsets // a consumer that uses assign() is no member
		assigned.AddOffset("t", 0, 3, 0)
		c.Must(c.Admin.CommitAllOffsets(c.Context(), "assigned", assigned))
		c.setOffset("by hand", 3) // as for a migration that is about to write these records
		c.Pass(time.Second)
		c.sendEach("t", "d", "e", "f")
		c.Pass(time.Second)
		c.readAs("g", "d e f", kgo.MaxVersions(kversion.V2_0_0()))
		c.Equal(c.offsetOf("assigned"), "1")
		c.Equal(c.offsetOf("by hand"), "3")
		c.Equal(c.skipping(), "[]")
	})
}

// librdkafka commits the position of its last delivered record, although it has noticed the loss.
func TestAfterLoss_AnOldPositionIsLoweredWheneverItIsCommitted(t *testing.T) {
	t.Parallel()
	const leader, coordinator = 1, 2
	for name, then := range map[string]func(c lossy){
		"after the next record": func(lossy) {},
		"after the next leader": func(c lossy) {
			c.StopNode(leader)
			c.StartNodes(leader)
		},
		"after a restart of the coordinator": func(c lossy) {
			c.StopNode(coordinator)
			c.StartNodes(coordinator)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := lossy{brokertest.NewOnDisks(t, brokertest.NewDisks(2), 1)}
				c.StartNodes()
				c.CreateAssigned("t", [][]int32{{leader}})
				c.CreateAssigned("__consumer_offsets", [][]int32{{coordinator}})
				c.sendEach("t", "a", "b", "c")
				member := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
				read := member.PollFetches(c.Context()).Records()
				c.Crash(leader)
				c.LoseBatches("t-0", 2)
				c.StartNodes(leader)
				c.Pass(10 * time.Minute)
				then(c)
				c.sendEach("t", "d", "e", "f")
				c.Pass(time.Second)
				c.Must(member.CommitRecords(c.Context(), read...))
				member.Close()
				c.Logged("lowering its offset", "group", "g")
				c.readAs("g", "d e f", kgo.MaxVersions(kversion.V2_0_0()))
				c.Equal(c.offsetOf("g"), "4")
			})
		})
	}
}

func TestAfterLoss_TheTestControlsRewindNoGroup(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := lossy{brokertest.NewOnDisks(t, brokertest.NewDisks(1), 1)}
		c.StartNodes()
		c.CreateTopic("t", 1)
		c.sendEach("t", "a")
		controls := func() *broker.Controls { return c.Node(1).Controls() }
		c.Must(controls().SaveSnapshot(c.Context(), "short"))
		c.sendEach("t", "b", "c")
		c.readAs("g", "a b c")
		c.Must(controls().SaveSnapshot(c.Context(), "long"))
		c.Must(controls().RestoreSnapshot(c.Context(), "short"))
		c.Crash(1)
		c.StartNodes()
		c.Pass(time.Second)
		c.sendEach("t", "d")
		c.readAs("h", "a d")

		c.Must(controls().AdvanceClock(c.Context(), time.Hour))
		c.Must(controls().SaveSnapshot(c.Context(), "later")) // restarts the node
		c.Pass(time.Second)
		c.Equal(c.offsetOf("h"), "2")
		c.Must(controls().RestoreSnapshot(c.Context(), "long"))
		c.Pass(time.Second)
		c.Equal(c.offsetOf("g"), "3")
	})
}

func TestAfterLoss_ALeaderRemembersItsTakeover(t *testing.T) {
	t.Parallel()
	const leader, coordinator = 1, 2
	synctest.Test(t, func(t *testing.T) {
		c := lossy{brokertest.NewOnDisks(t, brokertest.NewDisks(2), 1)}
		c.StartNodes()
		c.CreateAssigned("t", [][]int32{{leader}})
		c.CreateAssigned("__consumer_offsets", [][]int32{{coordinator}})
		withoutEpochs := kgo.MaxVersions(kversion.V2_0_0())
		c.sendEach("t", "a", "b", "c")
		c.readAs("g", "a b c", withoutEpochs)
		c.Pass(time.Second)
		c.StopNode(coordinator)
		c.Crash(leader)
		c.LoseBatches("t-0", 2)
		c.Must(c.TryStartNodes(leader))
		c.sendEach("t", "d", "e", "f")
		c.Pass(time.Second)
		c.StopNode(leader)
		c.Must(c.TryStartNodes(leader))
		c.StartNodes(coordinator)
		c.Pass(5 * time.Second)
		c.readAs("g", "d e f", withoutEpochs)
		if _, err := c.Disk(leader).Stat(brokertest.DataDir + "/" + afterloss.TakeoversFile); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the file stays: %v", err)
		}
	})
}

func TestAfterLoss_NoConsumerOutrunsTheCheckOfOffsets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const leader, coordinator = 1, 2
		c := lossy{brokertest.NewOnDisks(t, brokertest.NewDisks(2), 1)}
		c.StartNodes()
		c.CreateAssigned("t", [][]int32{{leader}}, "sluice.sync.enable=false")
		c.CreateAssigned("__consumer_offsets", [][]int32{{coordinator}})
		c.sendEach("t", "a", "b")
		c.StopNode(coordinator)
		c.Crash(leader)
		c.Must(c.TryStartNodes(leader))
		c.sendEach("t", "c", "d")
		client := c.ClientOf(leader, kgo.MaxVersions(kversion.V2_0_0()))
		fetch := func(offset int64) error {
			request := kmsg.NewPtrFetchRequest()
			p := kmsg.NewFetchRequestTopicPartition()
			p.FetchOffset = offset
			request.Topics = []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			response, err := request.RequestWith(c.Context(), client.SeedBrokers()[0])
			c.Must(err)
			return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
		}
		c.Must(fetch(0))
		c.Must(fetch(2))
		c.Contains(fetch(3), "NOT_LEADER")
		c.Contains(fetch(9), "NOT_LEADER") // OFFSET_OUT_OF_RANGE would make it reset its position
		c.Pass(10 * time.Second)
		c.Must(fetch(3))
	})
}

// franz-go's EpochOffset{Offset: n} has leader epoch 0, which the crash has ended.
func TestAfterLoss_ALaterMemberMayCommitAnOldEpoch(t *testing.T) {
	runLossy(t, 1, func(c lossy) {
		c.sendEach("t", "a", "b")
		c.lose("t-0", 1)
		c.sendEach("t", "c", "d")
		c.Pass(time.Second)
		member := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		c.Must(member.PollFetches(c.Context()).Err())
		c.Must(member.CommitRecords(c.Context(), &kgo.Record{Topic: "t", Offset: 2}))
		c.Equal(c.offsetOf("g"), "3")
	})
}

// No follower joins the ISR, which would also tell the controller that the leader has recovered.
func TestAfterLoss_AnUncleanElectionIsCheckedOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const coordinator, gone, behind = 1, 2, 3
		c := lossy{brokertest.NewOnDisks(t, brokertest.NewDisks(3), 1)}
		c.StartNodes()
		c.CreateAssigned("t", [][]int32{{gone, behind}}, "min.insync.replicas=1", "unclean.leader.election.enable=true")
		c.CreateAssigned("__consumer_offsets", [][]int32{{coordinator}})
		c.Send("t", "a")
		c.StopNode(behind)
		c.Send("t", "lost")
		c.readAs("g", "a lost")
		c.Pass(time.Second)
		c.StopNode(gone)
		c.Must(c.TryStartNodes(behind))
		c.Pass(10 * time.Second)
		c.Equal(c.offsetOf("g"), "1")

		c.setOffset("ahead", 1000)
		c.Pass(time.Second)
		c.StopNode(behind)
		c.StartNodes(behind)
		c.Pass(5 * time.Second)
		c.StartNodes(gone)
		c.Equal(c.skipping(), "[]")
	})
}

// crashAll kills all nodes or cuts their power, and starts them again.
func (c lossy) crashAll(how vfs.CrashConfig) {
	c.Crash(c.IDs()...)
	for i, disk := range c.Disks {
		c.Disks[i] = disk.CrashClone(how)
	}
	c.StartNodes()
}

func TestAfterLoss_ACrashOfSyncedLogsDoubtsNoOffset(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		for name, how := range map[string]vfs.CrashConfig{"kill": {ProcessOnly: true}, "power failure": {}} {
			t.Run(fmt.Sprint(name, " of ", nodes), func(t *testing.T) {
				runLossy(t, nodes, func(c lossy) {
					c.sendEach("t", "a", "b")
					c.setOffset("ahead", 1000)
					member := c.Client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
					c.Must(member.PollFetches(c.Context()).Err())
					c.Pass(time.Second)
					c.crashAll(how)
					c.sendEach("t", "c", "d")
					c.Pass(time.Second)
					c.Must(member.CommitRecords(c.Context(), &kgo.Record{Topic: "t", Offset: 3})) // with leader epoch 0
					c.Equal(c.offsetOf("g"), "4")
					c.Equal(c.skipping(), "[]")
					c.wantCommitted("a b c d")
				})
			})
		}
	}
}

func TestAfterLoss_APowerFailureIsCheckedInATopicThatDoesNotSync(t *testing.T) {
	runLossy(t, 1, func(c lossy) {
		c.CreateTopic("synced", 1)
		var offsets kadm.Offsets
		offsets.AddOffset("synced", 0, 1000, -1)
		c.Must(c.Admin.CommitAllOffsets(c.Context(), "ahead", offsets))
		c.Send("t", "a")
		c.Set(kmsg.ConfigResourceTypeTopic, "t", "sluice.sync.enable", "false")
		c.sendEach("t", "b", "c")
		c.readAs("g", "a b c")
		c.Pass(time.Second)
		c.crashAll(vfs.CrashConfig{})
		c.sendEach("t", "d", "e", "f")
		c.Pass(time.Second)
		c.readAs("g", "d e f", kgo.MaxVersions(kversion.V2_0_0()))
		c.Equal(c.skipping(), "[]")
	})
}
