package sharestate

import (
	"slices"
	"testing"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/uuid"
)

func TestTopicsDeleted_RemovesOnlyTheirStateInLogOrder(t *testing.T) {
	deleted, kept := uuid.UUID{1}, uuid.UUID{2}
	m := Machine{entries: map[Key]*entry{}}
	var want []machine.Record
	for i := range int32(8) {
		key := Key{Group: "g", Topic: deleted, Partition: 8 - i}
		m.entries[key] = &entry{snapshotAt: int64(i)}
		m.entries[Key{Group: "g", Topic: kept, Partition: i}] = &entry{}
		want = append(want, snapshot(key, nil))
	}
	if got := m.TopicsDeleted(map[uuid.UUID]bool{deleted: true}).Records; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
