package replica

import (
	"slices"
	"testing"

	"sluice/protocol/uuid"
	"sluice/replication/partition"
	"sluice/storage/vfs"
)

// A cordoned directory serves its replicas, and gets new ones only if there is no other directory.
func TestCordonedDirectories(t *testing.T) {
	m := newMoveWorld(t, vfs.NewMem(), withAssignments)
	m.write(3)
	here, other := m.r().directory().Path(), m.other()
	if got := m.set.CordonedDirectories(); got == nil || len(got) != 0 {
		t.Errorf("cordoned are %v, want none, and that this is known", got)
	}
	m.cordoned = []string{here}
	m.apply(topicRecords("new", topicID(2), 4)...)
	for i := range int32(4) {
		if got := m.get("new", i).directory().Path(); got != other {
			t.Errorf("partition %d is in %s", i, got)
		}
	}
	m.write(1)
	m.check(here)
	err := m.set.MoveReplica("new", 0, here)
	wantErr[*partition.LogDirCordoned](t, err)
	for _, d := range m.set.LogDirs() {
		if d.Cordoned != (d.Path == here) {
			t.Errorf("%s is cordoned: %t", d.Path, d.Cordoned)
		}
	}
	if got, want := m.set.CordonedDirectories(), []uuid.UUID{m.r().directory().dir.ID()}; !slices.Equal(got, want) {
		t.Errorf("cordoned are %v, want %v", got, want)
	}
	m.cordoned = m.dirs
	m.apply(topicRecords("last", topicID(3), 1)...)
	m.append(m.get("last", 0), "x")
}
