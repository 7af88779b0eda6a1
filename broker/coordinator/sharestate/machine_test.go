package sharestate

import (
	"errors"
	"testing"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
)

func TestParse_TellsUnknownRecordsFromDamagedOnes(t *testing.T) {
	m := newHarness(t).m
	tombstone := snapshot(keyA, nil)
	key := tombstone.AppendKey(nil)
	if got, err := m.Parse(key, nil); got != tombstone || err != nil {
		t.Errorf("a tombstone: %+v, %v", got, err)
	}
	if _, err := m.Parse([]byte{0, 99}, nil); !errors.Is(err, machine.ErrUnknownRecord) {
		t.Errorf("an unknown type: %v", err)
	}
	if _, err := m.Parse(key[:len(key)-1], nil); err == nil || errors.Is(err, machine.ErrUnknownRecord) {
		t.Errorf("a truncated key: %v", err)
	}
}

// Kafka writes -1 for a field that an update does not change.
func TestReplay_AnUpdateKeepsTheFieldsThatItOmits(t *testing.T) {
	h := newHarness(t)
	h.append(snapshot(keyA, &State{LeaderEpoch: 5, StartOffset: 10}))
	batches := []Batch{deliveredOnce(11, 11, acknowledged)}
	h.append(logrecord.ShareRecord{
		Type: logrecord.KeyShareUpdate, Key: keyA, Value: &State{LeaderEpoch: -1, StartOffset: Unset, Completed: 1, Batches: batches},
	})
	h.wantState(keyA, State{LeaderEpoch: 5, StartOffset: 10, Completed: 1, Batches: batches})
}

func TestParseCoordinatorKey(t *testing.T) {
	for _, group := range []string{"g", "a:b", ":"} {
		want := Key{Group: group, Topic: keyA.Topic, Partition: 7}
		if got, ok := ParseCoordinatorKey(CoordinatorKey(want)); !ok || got != want {
			t.Errorf("group %q: %+v, %t", group, got, ok)
		}
	}
	topic := keyA.Topic.String()
	for _, text := range []string{"", "g", topic + ":7", ":" + topic + ":7", " :" + topic + ":7", "g:!:7", "g:" + topic + ":x"} {
		if got, ok := ParseCoordinatorKey(text); ok {
			t.Errorf("%q was accepted as %+v", text, got)
		}
	}
}
