package cluster

// A drain takes from the internal topics the replicas for which no broker remains.

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/client"
	"sluice/client/reassign"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/internal/units"
)

func (d *drain) readShrinkable(ctx context.Context) (err error) {
	ctx, cancel := d.c.Bound(ctx)
	defer cancel()
	d.shrinkable, err = reassign.GrowingTopics(ctx, d.c.Client, d.cluster)
	if err == nil || isDenied(err) { // then no topic shrinks
		return nil
	}
	return connect.Failure(d.c, err)
}

// shrinkage returns the new replicas of the partitions that must have fewer.
func (d *drain) shrinkage() (wanted kadm.AlterPartitionAssignmentsReq) {
	remaining := d.remaining()
	for _, p := range d.cluster.Partitions {
		// Without a leader, the ISR does not tell which replicas have all records.
		if slices.Contains(d.shrinkable, p.ID.Topic) && p.HasLeader && len(remaining) > 0 && d.isTooWide(p, len(remaining)) {
			wanted.Assign(p.ID.Topic, p.ID.Partition, reassign.Shrunk(p, remaining))
		}
	}
	return wanted
}

// assume changes the latest reading as if the partitions had shrunk, so that the plan leaves them alone.
// It tells the user once for each topic.
func (d *drain) assume(wanted kadm.AlterPartitionAssignmentsReq) {
	for i := range d.cluster.Partitions {
		p := &d.cluster.Partitions[i]
		if replicas := wanted[p.ID.Topic][p.ID.Partition]; replicas != nil {
			p.Replicas, p.Adding, p.Removing = replicas, nil, nil
			p.ISR = slices.DeleteFunc(p.ISR, func(id int32) bool { return !slices.Contains(replicas, id) })
		}
	}
	for _, topic := range d.shrinkable {
		if wanted[topic] != nil && !slices.Contains(d.shrunk, topic) {
			d.shrunk = append(d.shrunk, topic)
			warn(d.stderr, fmt.Sprintf("%s shrinks to %s, like the cluster", topic, units.Count(len(d.remaining()), "replica")))
		}
	}
}

// shrink starts the reassignments.
func (d *drain) shrink(ctx context.Context) error {
	wanted := d.shrinkage()
	d.shrinking = wanted != nil
	if !d.shrinking {
		return nil
	}
	altered, err := reassign.Alter(ctx, d.c.Client, wanted)
	if err == nil {
		err = altered.Error()
	}
	if err != nil {
		return client.Failed("remove replicas of the internal topics", err, "")
	}
	d.assume(wanted) // a new reading might not show them yet
	return nil
}
