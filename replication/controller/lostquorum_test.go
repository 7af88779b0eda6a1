package controller

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// dynamicWorld starts a quorum with voters in the log, broker 1 registered, and the observer 9.
func dynamicWorld(t *testing.T, voters int32, change func(*Options)) *world {
	w := newWorld(t)
	var set quorum.VoterSet
	var servers []string
	for id := int32(1); id <= voters; id++ {
		set = append(set, record.Voter{ID: id, DirectoryID: directoryOf(id), Endpoints: endpointsOf(id), MaxKRaftVersion: 1})
		servers = append(servers, fmt.Sprint("node:", id))
	}
	for _, v := range set {
		w.add(v.ID, nil, func(f *FormatOptions, o *Options) {
			f.Dynamic, f.Voters, f.DirectoryID, o.BootstrapServers, o.Log = true, set, v.DirectoryID, servers, zap.NewNop()
			if change != nil {
				change(o)
			}
		})
	}
	w.add(9, nil, func(f *FormatOptions, o *Options) {
		asBroker(f, o)
		o.BootstrapServers = servers
	})
	registerOn(t, w.active())
	return w
}

// lose stops the given nodes and the survivor. No node learns that another has stopped.
func (w *world) lose(survivor *node, lost ...metadata.BrokerID) {
	for _, id := range append(lost, metadata.BrokerID(survivor.id)) {
		w.isolate(int32(id), true)
	}
	for _, id := range append(lost, metadata.BrokerID(survivor.id)) {
		w.nodes[int32(id)].stop()
	}
	w.isolate(survivor.id, false)
}

func recoverQuorum(t *testing.T, o Options, lost ...metadata.BrokerID) *QuorumRecovery {
	t.Helper()
	plan, err := PlanQuorumRecovery(o, lost)
	if err == nil {
		_, err = plan.Apply()
	}
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func firstProducerID(t *testing.T, n *node) int64 {
	b, _ := n.Image().Broker(1)
	response, err := n.Do(t.Context(), metadata.AllocateProducerIDs(&kmsg.AllocateProducerIDsRequest{BrokerID: 1, BrokerEpoch: int64(b.Epoch)}))
	if err != nil {
		t.Fatal(err)
	}
	return response.(*kmsg.AllocateProducerIDsResponse).ProducerIDStart
}

// The other surviving voter and the observer keep running, and follow the recovered node.
func TestQuorumRecovery(t *testing.T) {
	for _, snapshotBytes := range []int64{0, 500} {
		synctest.Test(t, func(t *testing.T) {
			w := dynamicWorld(t, 5, func(o *Options) { o.Snapshots.MaxNewRecordBytes = snapshotBytes })
			defer w.stop()
			kept := w.createTopics("kept", 8)
			w.settled(kept...)
			survivor := w.nodes[4]
			w.lose(survivor, 1, 2, 3)
			before := contents(t, survivor.disk, metadataDir)
			plan, err := PlanQuorumRecovery(survivor.o, []metadata.BrokerID{1, 2, 3})
			if err != nil || !maps.Equal(before, contents(t, survivor.disk, metadataDir)) {
				t.Fatalf("the plan has failed or changed files: %v", err)
			}
			if !slices.Equal(plan.Fenced, []metadata.BrokerID{1}) || len(plan.Offline) != len(kept) || len(plan.Voters) != 5 {
				t.Errorf("fenced %v, offline %v, voters %v", plan.Fenced, plan.Offline, plan.Voters)
			}
			originals, err := plan.Apply()
			if err != nil || !maps.Equal(before, contents(t, survivor.disk, originals)) {
				t.Fatalf("the originals were not kept: %v", err)
			}
			after := survivor.logFiles(t)
			if again := recoverQuorum(t, survivor.o, 1, 2, 3); !again.Done || !maps.Equal(after, survivor.logFiles(t)) {
				t.Error("the second recovery has changed the log")
			}
			w.start(survivor)
			if active := w.active(); active != survivor {
				t.Fatalf("node %d is active", active.id)
			}
			w.settled(kept...)
			w.wait("the observer has the fencing of the lost broker", func() bool {
				b, _ := w.nodes[9].Image().Broker(1)
				return b.Fenced
			})
		})
	}
}

// The lost voters have committed metadata that only the observer has.
func TestQuorumRecovery_SurvivorWasBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := dynamicWorld(t, 3, nil)
		defer w.stop()
		kept := w.createTopics("kept", 2)
		w.settled(kept...)
		survivor, observer := w.nodes[3], w.nodes[9]
		w.isolate(survivor.id, true)
		usedID := firstProducerID(t, w.active())
		w.settled(slices.Concat(kept, w.createTopics("lost", 2))...)
		w.lose(survivor, 1, 2)
		recoverQuorum(t, survivor.o, 1, 2)
		before := observer.logFiles(t)
		w.start(survivor)
		w.expectConflict(observer, "diverges from this log", before)
		w.start(observer)
		w.settled(kept...)
		if id := firstProducerID(t, w.active()); id <= usedID {
			t.Errorf("producer id %d is allocated after %d", id, usedID)
		}
	})
}

func TestQuorumRecovery_Interrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := dynamicWorld(t, 3, nil)
		defer w.stop()
		kept := w.createTopics("kept", 2)
		w.settled(kept...)
		w.nodes[9].stop()
		survivor := w.nodes[3]
		w.lose(survivor, 1, 2)
		disk, o := survivor.disk, survivor.o
		before := survivor.logFiles(t)
		var crashed []*vfs.Mem
		o.FS = errorfs.Wrap(disk, func(op errorfs.Op, _ string, _ int) error {
			if op.Mutates() {
				crashed = append(crashed, disk.CrashClone(vfs.CrashConfig{}), disk.CrashClone(vfs.CrashConfig{ProcessOnly: true}))
			}
			return nil
		})
		recoverQuorum(t, o, 1, 2)
		for i, left := range crashed {
			survivor.restore(left)
			recoverQuorum(t, survivor.o, 1, 2)
			originals := contents(t, left, metadataDir+"/originals.1")
			for name, content := range before {
				if originals[name] != content {
					t.Fatalf("crash %d: %s was not kept", i, name)
				}
			}
			w.start(survivor)
			w.settled(kept...)
			if b, _ := w.active().Image().Broker(1); !b.Fenced {
				t.Errorf("crash %d: the lost broker is not fenced", i)
			}
			survivor.stop()
		}
	})
}

func TestQuorumRecovery_Refusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := dynamicWorld(t, 3, nil)
		w.settled(w.createTopics("t", 2)...)
		w.stop()
		empty := vfs.NewMem()
		format(t, empty)
		damaged := w.nodes[3].o
		damaged.FS = w.nodes[3].backUp()
		const segment = "00000000000000000000.log"
		write(t, damaged.FS, segment, flipped(contents(t, damaged.FS, metadataDir)[segment], 100))
		for _, c := range []struct {
			o    Options
			lost []metadata.BrokerID
			want string
		}{
			{w.nodes[3].o, []metadata.BrokerID{1}, "the quorum is not lost"},
			{w.nodes[3].o, []metadata.BrokerID{1, 1}, "the quorum is not lost"},
			{w.nodes[3].o, []metadata.BrokerID{2, 3}, "node 3 is this node"},
			{w.nodes[3].o, []metadata.BrokerID{1, 2, 7}, "node 7 is not part of this cluster"},
			{options(t, empty), []metadata.BrokerID{2, 3}, "no metadata"},
			{damaged, []metadata.BrokerID{1, 2}, consentFile},
		} {
			if _, err := PlanQuorumRecovery(c.o, c.lost); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("lost %v: got %v, want %q", c.lost, err, c.want)
			}
		}
	})
}
