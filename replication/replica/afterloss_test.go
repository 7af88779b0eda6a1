package replica

import (
	"fmt"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// newLeaderless returns a broker that has led t-0 for two records, and whose partition now has no leader.
func newLeaderless(t *testing.T, replicas ...int32) *world {
	w := newWorld(t, vfs.NewMem())
	w.assign = true
	w.beforeLoss = map[string]func() bool{}
	w.replay(&logrecord.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.LatestMetadataVersion})
	p := partitionRecord(topicID(1), 0, replicas...)
	p.ISR = []int32{1}
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, p)
	w.append(w.get("t", 0), "a", "b")
	w.apply(election(-1))
	return w
}

func election(leader int32) *logrecord.PartitionChangeRecord {
	r := logrecord.NewPartitionChangeRecord()
	r.TopicID, r.PartitionID, r.Leader = topicID(1), 0, leader
	if leader >= 0 {
		r.ISR, r.LastKnownELR = []int32{leader}, []int32{}
	}
	return r
}

// restartWithout stops the broker, and starts it without some files.
func (w *world) restartWithout(files ...string) {
	must(w.t, w.set.Close())
	for _, name := range files {
		must(w.t, w.fs.RemoveAll("/d1/"+name))
	}
	w.start()
}

func (w *world) crash(how vfs.CrashConfig) {
	w.fs = w.fs.(*vfs.Mem).CrashClone(how)
	w.start()
}

func (w *world) restartWithoutRecords() {
	w.restartWithout(checkpoint.CleanShutdownFile, checkpoint.RecoveryPointFile, "t-0/00000000000000000000.log")
}

func (w *world) wantAfterLoss(want ...string) {
	w.t.Helper()
	if fmt.Sprint(w.afterLoss) != fmt.Sprint(want) {
		w.t.Fatalf("reported %q, want %q", w.afterLoss, want)
	}
	w.afterLoss = nil
}

// A broker that syncs cannot lose checkpointed records in a crash. Leading on would reuse their offsets.
func TestOnlyReplica_ShortAfterAKillDoesNotLead(t *testing.T) {
	w := newLeaderless(t, 1)
	w.restart() // writes the checkpoints, and empties the journal
	left := w.fs.(*vfs.Mem).CrashClone(kill)
	must(t, checkpoint.WriteFile(left, "/d1/t-0/00000000000000000000.log", nil))
	must(t, left.RemoveAll("/d1/"+checkpoint.RecoveryPointFile))
	w.fs = left
	w.start()
	w.apply(election(1))
	r := w.get("t", 0)
	if leader, _ := r.Leader(); leader >= 0 || r.Incomplete() == nil {
		t.Errorf("broker %d leads; the log is incomplete: %v", leader, r.Incomplete())
	}
}

func TestAfterLoss_OnlyTheFirstEpochAfterAPossibleLossIsReported(t *testing.T) {
	for name, test := range map[string]struct {
		event func(*world)
		want  []string
	}{
		"a clean restart": {(*world).restart, nil},
		"a kill":          {func(w *world) { w.crash(kill) }, nil},
		"a power failure": {func(w *world) { w.crash(powerFailure) }, nil},
		"a kill of a topic that does not sync": {func(w *world) {
			w.optOut("t")
			w.set.Reconfigure()
			w.crash(kill)
		}, []string{"t end=2 epochs=0-2"}},
		"a crash without a journal": {func(w *world) { w.restartWithout(checkpoint.CleanShutdownFile) }, []string{"t end=2 epochs=0-2"}},
		"a shorter log":             {(*world).restartWithoutRecords, []string{"t end=0 epochs=0-2"}},
		"a cold backup": {func(w *world) {
			crashed := election(-1) // the controller has seen a later run than the backup's
			crashed.ISR, crashed.LastKnownELR = []int32{}, []int32{1}
			crashed.Leader = logrecord.NoLeaderChange
			w.apply(crashed)
			w.restart()
		}, []string{"t end=2 epochs=0-2"}},
		"a shorter log, and a clean restart before the election": {func(w *world) {
			w.restartWithoutRecords()
			w.restart()
		}, []string{"t end=0 epochs=0-2"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLeaderless(t, 1)
			test.event(w)
			w.apply(election(1))
			w.wantAfterLoss(test.want...)
			w.apply(election(-1))
			w.apply(election(1))
			w.apply(election(-1))
			w.restart()
			w.apply(election(1))
			w.wantAfterLoss()
		})
	}
}

func TestAfterLoss_AnUncleanlyElectedLeaderReportsItsRecovery(t *testing.T) {
	w := newLeaderless(t, 1)
	w.apply(election(1))
	if w.set.NextISRRequest() != nil {
		t.Error("a clean election causes a request")
	}
	unclean := election(1)
	unclean.LeaderRecoveryState = 1
	w.apply(unclean)
	w.wantAfterLoss("t end=2 epochs=0-3")
	r := w.set.NextISRRequest()
	if r == nil {
		t.Fatal("the leader does not report")
	}
	if p := r.Request.Topics[0].Partitions[0]; p.LeaderRecoveryState != 0 || len(p.NewEpochISR) != 1 {
		t.Errorf("the leader reports %+v", p)
	}
}

func TestAfterLoss_ALeaderWithANewLogIsReported(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	w.apply(topicRecords("new", topicID(2), 1)...)
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 2))
	moved := election(1)
	moved.Replicas = []int32{1}
	moved.Directories = partitionRecord(topicID(1), 0, 1).Directories
	w.apply(moved)
	w.wantAfterLoss("t end=0 epochs=0-1")
}

func TestAfterLoss_AShortLeaderReportsTheLogOfItsSuccessor(t *testing.T) {
	w := newLeaderless(t, 1, 2)
	w.apply(&logrecord.BrokerRegistrationChangeRecord{BrokerID: 2, BrokerEpoch: 1, Fenced: -1})
	w.restartWithoutRecords()
	w.apply(election(1))
	w.wantAfterLoss()
	w.get("t", 0).noteFollower(partition.ReadQuery{
		LeaderEpoch: 2, Follower: &partition.FollowerFetch{Broker: 2, BrokerEpoch: partition.AnyBrokerEpoch, FetchOffset: 1},
	})
	w.set.suspects.review()
	w.wantAfterLoss("t end=1 epochs=0-2")
}

func TestAfterLoss_AFollowerThatHasCaughtUpLacksNothing(t *testing.T) {
	w := newLeaderless(t, 1, 2)
	w.restartWithoutRecords()
	w.apply(election(2))
	_, err := w.get("t", 0).AppendFetched(partition.Fetched{LeaderEpoch: 2}, w.nowMs)
	must(t, err)
	w.set.suspects.review()
	w.apply(election(1))
	w.wantAfterLoss()
}

// The stop stores that the log is unverified, which is no evidence of a loss.
func TestAfterLoss_AStopAfterAKillAddsNoLoss(t *testing.T) {
	w := newLeaderless(t, 1, 2)
	w.apply(&logrecord.BrokerRegistrationChangeRecord{BrokerID: 2, BrokerEpoch: 1, Fenced: 1})
	w.crash(kill)
	w.restart()
	w.apply(election(1))
	w.nowMs += maxUnverifiedWaitMs
	w.set.suspects.review()
	w.append(w.get("t", 0), "c")
	w.wantAfterLoss()
}
