package controller

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/replication/quorum"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

func (n *node) backUp() *vfs.Mem { return n.disk.CrashClone(vfs.CrashConfig{ProcessOnly: true}) }

func (n *node) restore(backup *vfs.Mem) {
	n.disk = backup
	n.o.FS = backup
}

// logFiles returns the node's segments and snapshots.
func (n *node) logFiles(t *testing.T) map[string]string {
	files := contents(t, n.disk, metadataDir)
	maps.DeleteFunc(files, func(name, _ string) bool { return path.Ext(name) != ".log" && path.Ext(name) != ".checkpoint" })
	return files
}

// createTopics creates topics with a prefix, and returns their names in order.
func (w *world) createTopics(prefix string, count int) (created []string) {
	w.t.Helper()
	for i := range count {
		created = append(created, fmt.Sprintf("%s%02d", prefix, i))
		if err := w.create(w.active(), created[i]); err != nil {
			w.t.Fatal(err)
		}
	}
	return created
}

// expectConflict waits until a node fails with the evidence, and follows its first advice.
func (w *world) expectConflict(n *node, evidence string, before map[string]string) {
	w.t.Helper()
	w.wait(fmt.Sprint("node ", n.id, " stops"), func() bool { return len(n.done) > 0 })
	err := <-n.done
	n.done <- nil
	n.stop()
	step := regexp.MustCompile(`create the empty file (\S+) and start again`).FindStringSubmatch(fmt.Sprint(err))
	if step == nil || !strings.Contains(err.Error(), evidence) {
		w.t.Fatalf("the error lacks %q or a next step: %v", evidence, err)
	}
	if !maps.Equal(before, n.logFiles(w.t)) {
		w.t.Error("the log has changed")
	}
	write(w.t, n.disk, strings.TrimPrefix(step[1], metadataDir+"/"), "")
}

func asBroker(f *FormatOptions, o *Options) {
	f.Controller, o.Controller, o.Listeners, o.Log = false, false, nil, zap.NewNop()
}

// restoredController returns a world whose only controller is stopped and restored from a backup
// that lacks 20 topics. The broker, node 9, is still running and has them.
func restoredController(t *testing.T, restarts int) (w *world, voter, broker *node) {
	w = newWorld(t)
	voter = w.add(1, []int32{1}, nil)
	broker = w.add(9, []int32{1}, asBroker)
	registerOn(t, w.active())
	backup := voter.backUp()
	for range restarts {
		voter.stop()
		w.start(voter)
	}
	w.settled(w.createTopics("lost", 20)...)
	voter.stop()
	voter.restore(backup)
	return w, voter, broker
}

func TestConflict_BrokerStopsAndCanRejoin(t *testing.T) {
	for name, test := range map[string]struct {
		restarts, topics int  // of the restored controller
		skipsNoOp        bool // the restart's skip of producer IDs takes its place
		prepare          func(voter, broker *node)
		evidence         string
	}{
		"shorter log in the same epoch": {restarts: 1, evidence: "diverges from this log"},
		"longer log in the same epoch":  {restarts: 1, topics: 40, evidence: "has another record"},
		"longer log in a later epoch":   {restarts: 2, topics: 40, evidence: "diverges from this log"},
		"no committed mark": {restarts: 1, topics: 2, skipsNoOp: true, evidence: "inside a batch", prepare: func(_, broker *node) {
			_ = checkpoint.WriteFile(broker.disk, metadataDir+"/"+committedFile, encodeCommitted(0)) // a failure shows in the evidence
		}},
		"snapshot": {restarts: 3, topics: 2, evidence: "names a snapshot", prepare: func(voter, _ *node) {
			voter.o.Snapshots = SnapshotPolicy{MaxNewRecordBytes: 1, RetentionBytes: 1, RetentionMs: -1}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, voter, broker := restoredController(t, 1)
				defer w.stop()
				broker.stop()
				if test.prepare != nil {
					test.prepare(voter, broker)
				}
				for range test.restarts {
					voter.stop()
					w.start(voter)
				}
				kept := w.createTopics("kept", test.topics)
				// A topic takes a batch of two records, so one more record puts the end inside a lost batch.
				if !test.skipsNoOp {
					if _, err := w.active().Do(t.Context(), noOp); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(2 * cleanIntervalMs * time.Millisecond)
				before := broker.logFiles(t)
				w.start(broker)
				w.expectConflict(broker, test.evidence, before)
				w.start(broker)
				w.settled(slices.Concat(kept, w.createTopics("new", 1))...)
				originals := contents(t, broker.disk, metadataDir+"/originals.1")
				for name, content := range before {
					if originals[name] != content {
						t.Errorf("%s was not kept", name)
					}
				}
			})
		})
	}
}

func TestConflict_RunningBrokerStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, voter, broker := restoredController(t, 1)
		defer w.stop()
		synctest.Wait()
		before := broker.logFiles(t)
		w.start(voter)
		w.expectConflict(broker, "diverges from this log", before)
	})
}

// No controller of the broker's epoch exists, so nothing proves the conflict.
func TestConflict_BrokerInALaterEpochIsAdvised(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, voter, broker := restoredController(t, 3)
		defer w.stop()
		broker.stop()
		core, logs := observer.New(zap.WarnLevel)
		broker.o.Log = zap.New(core)
		w.start(voter)
		w.start(broker)
		w.wait("advice", func() bool { return strings.Contains(fmt.Sprint(logs.All()), divergedConsentFile) })
		broker.stop()
		write(t, broker.disk, divergedConsentFile, "")
		w.start(broker)
		w.settled(w.createTopics("new", 1)...)
	})
}

// Two of three voters are restored and elect a leader in an epoch that had another before. Whoever
// led then, the third voter stops, and rejoins with consent.
func TestConflict_TwoLeadersOfOneEpoch(t *testing.T) {
	for former := range quorum.NodeID(3) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			defer w.stop()
			static := []int32{1, 2, 3}
			for _, id := range static {
				w.add(id, static, func(_ *FormatOptions, o *Options) { o.Log = zap.NewNop() })
			}
			registerOn(t, w.active())
			backups := []*vfs.Mem{w.nodes[1].backUp(), w.nodes[2].backUp()}
			w.settled(w.createTopics("lost", 5)...)
			// An election during the stop would end the third voter's log in the epoch that the
			// restored voters use next. It could then win their votes, and they would stop instead.
			w.stopAtOnce()
			for i, backup := range backups {
				w.nodes[int32(i+1)].restore(backup)
				w.start(w.nodes[int32(i+1)])
			}
			kept := w.createTopics("kept", 1)
			third := w.nodes[3]
			_, epoch, _ := w.active().Leader()
			if err := writeQuorumState(third.disk, metadataDir, quorum.HardState{Epoch: epoch, LeaderID: former + 1, Voted: quorum.NoReplica}, 1, nil); err != nil {
				t.Fatal(err)
			}
			before := third.logFiles(t)
			w.start(third)
			w.expectConflict(third, "", before)
			w.start(third)
			w.settled(kept...)
		})
	}
}

func TestDiscardDiverged_CrashAnywhere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, voter, broker := restoredController(t, 1)
		defer w.stop()
		broker.stop()
		w.start(voter)
		kept := w.createTopics("kept", 1)
		write(t, broker.disk, divergedConsentFile, "")
		var crashed []*vfs.Mem
		disk := broker.disk
		o := broker.o
		o.FS = errorfs.Wrap(disk, func(op errorfs.Op, _ string, _ int) error {
			if op.Mutates() {
				crashed = append(crashed, disk.CrashClone(vfs.CrashConfig{}), disk.CrashClone(vfs.CrashConfig{ProcessOnly: true}))
			}
			return nil
		})
		if err := (&Controller{options: o, log: o.Log, dir: metadataDir}).discardDiverged(); err != nil {
			t.Fatal(err)
		}
		for _, left := range crashed {
			broker.restore(left)
			w.start(broker)
			w.settled(kept...)
			broker.stop()
		}
	})
}

func TestDiscardDiverged_OnlyControllerRefuses(t *testing.T) {
	fsys := vfs.NewMem()
	format(t, fsys)
	write(t, fsys, divergedConsentFile, "")
	before := contents(t, fsys, metadataDir)
	_, err := Open(options(t, fsys))
	if !strings.Contains(fmt.Sprint(err), "only controller") || !maps.Equal(before, contents(t, fsys, metadataDir)) {
		t.Errorf("the start ends with %v, or has changed files", err)
	}
}
