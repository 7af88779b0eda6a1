package autocreate

import (
	"testing"

	"sluice/broker/backend"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// fakeNode has committed metadata and no replicas. onGet, if set, runs in each replica lookup.
type fakeNode struct {
	backend.Controller
	backend.Replicas
	image *metadata.Image
	onGet func()
}

func (n *fakeNode) Image() *metadata.Image { return n.image }

func (n *fakeNode) Get(string, int32) (backend.Replica, error) {
	if n.onGet != nil {
		n.onGet()
	}
	return nil, new(partition.Unknown)
}

// beforeDeletion returns a node that has applied the topic "orders", and the delta that deletes it.
func beforeDeletion(t *testing.T) (*fakeNode, Creator, *metadata.Delta) {
	t.Helper()
	machine, id := metadata.NewMachine(metadata.Settings{}), [16]byte{1}
	if err := machine.Replay(0, &logrecord.TopicRecord{Name: "orders", TopicID: id}); err != nil {
		t.Fatal(err)
	}
	creation := machine.Publish(0)
	if err := machine.Replay(1, &logrecord.RemoveTopicRecord{TopicID: id}); err != nil {
		t.Fatal(err)
	}
	node := &fakeNode{image: creation.Next}
	creator := Creator{Controller: node, Replicas: node, Deleted: new(DeletedTopics)}
	creator.Deleted.Apply(creation)
	return node, creator, machine.Publish(1)
}

// Requests see a committed deletion while the node is still removing the topic's logs.
func TestShouldCreate_WhileDeletionIsApplied(t *testing.T) {
	node, creator, deletion := beforeDeletion(t)
	node.image = deletion.Next
	for i := range 2 {
		if creator.ShouldCreate("orders") {
			t.Errorf("request %d during the deletion recreates the topic", i)
		}
	}
	if !creator.ShouldCreate("other") {
		t.Error("the deletion prevents the creation of another topic")
	}
	creator.Deleted.Apply(deletion)
	for i, want := range []bool{false, true} {
		if got := creator.ShouldCreate("orders"); got != want {
			t.Errorf("request %d after the deletion: %t, want %t", i, got, want)
		}
	}
}

func TestShouldCreate_DeletionDuringTheCall(t *testing.T) {
	node, creator, deletion := beforeDeletion(t)
	node.onGet = func() {
		node.image = deletion.Next
		creator.Deleted.Apply(deletion)
	}
	if creator.ShouldCreate("orders") {
		t.Error("the request recreates the topic")
	}
}
