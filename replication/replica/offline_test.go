package replica

import (
	"strings"
	"syscall"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A log in a directory that fails to open is not recreated, and returns with its directory.
func TestStart_WithoutADirectory(t *testing.T) {
	for name, fails := range map[string]func(errorfs.Op) bool{
		"it does not answer": func(errorfs.Op) bool { return true },
		"it is read-only":    errorfs.Op.Mutates,
	} {
		t.Run(name, func(t *testing.T) {
			fs := errorfs.Wrap(vfs.NewMem(), nil)
			m := newMoveWorld(t, fs, withAssignments)
			m.write(5)
			dir := m.r().directory().Path()
			if err := m.set.Close(); err != nil {
				t.Fatal(err)
			}
			fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, path string) bool { return fails(op) && strings.HasPrefix(path, dir) }, syscall.EIO))
			m.start()
			offline := func() {
				t.Helper()
				_, err := m.set.Get("t", 0)
				wantErr[*partition.StorageOffline](t, err)
				if m.applyAssignments() != 0 {
					t.Error("the controller is told of a replica that is not there")
				}
			}
			offline()
			change := logrecord.NewPartitionChangeRecord()
			change.TopicID, change.PartitionID, change.ISR = topicID(1), 0, []int32{1}
			m.apply(change)
			offline()
			m.apply(topicRecords("later", topicID(2), 1)...) // a new topic, with no earlier directory
			m.append(m.get("later", 0), "x")

			_ = m.set.Close() // the failed directory returns an error
			fs.SetInject(nil)
			m.start()
			m.check(dir)
		})
	}
}

// A log whose directory was replaced is recreated only if the partition has a leader to follow.
func TestStart_WithAnotherDirectory(t *testing.T) {
	lead := func(m *moveWorld, leader metadata.BrokerID) {
		change := logrecord.NewPartitionChangeRecord()
		change.TopicID, change.PartitionID, change.Leader = topicID(1), 0, int32(leader)
		m.apply(change)
	}
	for name, goOn := range map[string]func(m *moveWorld, before string, dirs []string){
		"the directory is back": func(m *moveWorld, before string, dirs []string) {
			m.dirs = dirs
			m.restart()
			lead(m, self)
			m.check(before)
		},
		"another broker leads": func(m *moveWorld, _ string, _ []string) {
			lead(m, 2)
			if end := m.r().LogEndOffset(); end != 0 || m.applyAssignments() != 1 {
				t.Errorf("it begins at %d, or the controller is not told", end)
			}
		},
		"its records are given up": func(m *moveWorld, _ string, _ []string) {
			lead(m, self)
			m.values = nil
			m.write(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMoveWorld(t, vfs.NewMem(), withAssignments)
			m.write(5)
			lead(m, metadata.NoBroker)
			before, dirs := m.r().directory().Path(), m.dirs
			m.dirs = []string{m.other(), "/d3"}
			for range 2 {
				m.restart()
				_, err := m.set.Get("t", 0)
				wantErr[*partition.NotLeader](t, err)
				if m.applyAssignments() != 0 || len(m.dirNames("/d3")) > 0 {
					t.Error("an empty log takes its place")
				}
			}
			goOn(m, before, dirs)
		})
	}
}
