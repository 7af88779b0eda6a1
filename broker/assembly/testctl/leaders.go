package testctl

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/addon"
	"sluice/broker/assembly"
	"sluice/protocol/codec"
	"sluice/replication/isr"
	"sluice/replication/metadata"
)

// MoveLeader implements broker.Controls.
func (c *Controls) MoveLeader(ctx context.Context, topic string, partition, id int32) error {
	return c.exclusively(ctx, func() error {
		n, err := c.newestLocked()
		if err != nil {
			return err
		}
		t, ok := n.Image().Topic(topic)
		if !ok || partition < 0 || int(partition) >= len(t.Partitions) {
			return notFoundf("partition %d of topic %q does not exist", partition, topic)
		}
		p, leader := t.Partitions[partition], metadata.BrokerID(id)
		switch {
		case !slices.Contains(p.ISR, leader):
			return conflictf("node %d is not in the ISR %v", id, p.ISR)
		case len(p.Adding)+len(p.Removing) > 0:
			return conflictf("the partition is being reassigned")
		}
		replicas := []int32{id}
		for _, other := range p.Replicas {
			if other != leader {
				replicas = append(replicas, int32(other))
			}
		}
		reorder := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		reorder.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}},
		}}
		elect := kmsg.NewPtrElectLeadersRequest()
		elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{partition}}}
		return c.alterLocked(ctx, n, reorder, elect)
	})
}

// newestLocked returns the reachable node with the latest metadata.
func (c *Controls) newestLocked() (newest *assembly.Node, err error) {
	for _, n := range c.reachable() {
		if newest == nil || n.Image().Offset() > newest.Image().Offset() {
			newest = n
		}
	}
	if newest == nil || !c.host.HasQuorumLocked(c.slotOf(newest.ID())) {
		return nil, conflictf("the cluster has no quorum: start or heal its nodes")
	}
	return newest, nil
}

// alterLocked sends requests to the active controller and waits until the nodes have applied the result.
func (c *Controls) alterLocked(ctx context.Context, via *assembly.Node, requests ...kmsg.Request) error {
	for _, request := range requests {
		response, err := via.Channel().Request(ctx, request)
		if err == nil {
			codec.EachCode(response, func(code int16) {
				if code != 0 && code != kerr.ElectionNotNeeded.Code {
					err = kerr.ErrorForCode(code)
				}
			})
		}
		if err != nil {
			return fmt.Errorf("%s: %w", kmsg.NameForKey(request.Key()), err)
		}
	}
	newest, err := c.newestLocked()
	if err != nil {
		return err
	}
	for _, n := range c.reachable() {
		if err := n.AwaitMetadata(ctx, newest.Image().Offset()); err != nil {
			return err
		}
	}
	return nil
}

// spreadLeadersLocked waits for full ISRs and elects the preferred leaders. After a restart of all nodes,
// the one that stopped last would otherwise lead every partition.
func (c *Controls) spreadLeadersLocked(ctx context.Context) error {
	return addon.PollUntil(ctx, func() error {
		n, err := c.newestLocked()
		if err != nil {
			return err
		}
		for t := range n.Image().Topics() {
			for i, p := range t.Partitions {
				if isr.UnderReplicated(p.Replicas, p.Adding, p.ISR) {
					return fmt.Errorf("%s-%d is under-replicated", t.Name, i)
				}
			}
		}
		return c.alterLocked(ctx, n, kmsg.NewPtrElectLeadersRequest())
	})
}

// Rebalance implements broker.Controls.
func (c *Controls) Rebalance(ctx context.Context, group string) error {
	return c.exclusively(ctx, func() error {
		for _, n := range c.reachable() {
			if !n.IsBroker() {
				continue
			}
			switch err := n.Groups().ForceRebalance(ctx, group); {
			case errors.Is(err, kerr.GroupIDNotFound):
				return notFoundf("group %q has no members", group)
			case !errors.Is(err, kerr.NotCoordinator):
				return err
			}
		}
		return conflictf("no running node in this process coordinates group %q", group)
	})
}
