package metadata

import (
	"testing"

	"sluice/protocol/uuid"
	"sluice/replication/internal/btree"
	"sluice/replication/isr"
)

func TestImage_MinimumLeavesOutOnlyFormerBrokers(t *testing.T) {
	image, edit, assigned := new(Image), new(btree.Edit), uuid.UUID{1}
	for _, id := range []BrokerID{1, 2} {
		btree.Put(&image.brokers, edit, id, &Broker{ID: id})
	}
	for name, c := range map[string]struct {
		directory uuid.UUID // of broker 3
		elr       []BrokerID
		want      int
	}{
		"unregistered":                     {assigned, nil, 1},
		"unregistered, and still eligible": {assigned, []BrokerID{3}, 1},
		"another replica is eligible":      {assigned, []BrokerID{2}, 2},
		"yet to start":                     {DirectoryUnassigned, nil, 2},
	} {
		p := &Partition{Replicas: []BrokerID{1, 2, 3}, ELR: c.elr, Directories: []uuid.UUID{assigned, assigned, c.directory}}
		if got := image.Minimum(p, isr.Unset); got != c.want {
			t.Errorf("%s: got %d", name, got)
		}
	}
}
