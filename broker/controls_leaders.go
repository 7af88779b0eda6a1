package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/wire/codec"
	"sluice/replication/metadata"
)

// MoveLeader makes a member of a partition's ISR its leader and its preferred replica. It returns
// when the running nodes have applied the change.
func (c *Controls) MoveLeader(ctx context.Context, topic string, partition, node int32) error {
	return c.exclusively(ctx, func() error {
		b, err := c.newest()
		if err != nil {
			return err
		}
		t, ok := b.controller.Image().Topic(topic)
		if !ok || partition < 0 || int(partition) >= len(t.Partitions) {
			return notFoundf("partition %d of topic %q does not exist", partition, topic)
		}
		p, leader := t.Partitions[partition], metadata.BrokerID(node)
		switch {
		case !slices.Contains(p.ISR, leader):
			return conflictf("node %d is not in the ISR %v", node, p.ISR)
		case len(p.Adding)+len(p.Removing) > 0:
			return conflictf("the partition is being reassigned")
		}
		replicas := []int32{node}
		for _, id := range p.Replicas {
			if id != leader {
				replicas = append(replicas, int32(id))
			}
		}
		reorder := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		reorder.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{
			Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}},
		}}
		elect := kmsg.NewPtrElectLeadersRequest()
		elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{partition}}}
		return c.alter(ctx, b, reorder, elect)
	})
}

// newest returns the reachable node with the latest metadata.
func (c *Controls) newest() (newest *Broker, err error) {
	for _, b := range c.reachable() {
		if newest == nil || b.controller.Image().Offset() > newest.controller.Image().Offset() {
			newest = b
		}
	}
	if newest == nil || !c.hasQuorum(newest.slot) {
		return nil, conflictf("the cluster has no quorum: start or heal its nodes")
	}
	return newest, nil
}

// alter sends requests to the active controller and waits until the nodes have applied the result.
func (c *Controls) alter(ctx context.Context, via *Broker, requests ...kmsg.Request) error {
	for _, request := range requests {
		response, err := via.channel.Request(ctx, request)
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
	newest, err := c.newest()
	if err != nil {
		return err
	}
	for _, b := range c.reachable() {
		if err := b.awaitMetadata(ctx, newest.controller.Image().Offset()); err != nil {
			return err
		}
	}
	return nil
}

// spreadLeaders waits for full ISRs and elects the preferred leaders. After a restart of all nodes,
// the one that stopped last would otherwise lead every partition.
func (c *Controls) spreadLeaders(ctx context.Context) error {
	return pollUntil(ctx, func() error {
		b, err := c.newest()
		if err != nil {
			return err
		}
		for t := range b.controller.Image().Topics() {
			for i, p := range t.Partitions {
				if len(p.ISR) < len(p.Replicas)-len(p.Adding) {
					return fmt.Errorf("%s-%d is under-replicated", t.Name, i)
				}
			}
		}
		return c.alter(ctx, b, kmsg.NewPtrElectLeadersRequest())
	})
}

// Rebalance starts a rebalance of a group that has members. They learn of it from their next
// heartbeat.
func (c *Controls) Rebalance(ctx context.Context, group string) error {
	return c.exclusively(ctx, func() error {
		for _, b := range c.reachable() {
			if b.role == nil {
				continue
			}
			switch err := b.groups.ForceRebalance(ctx, group); {
			case errors.Is(err, kerr.GroupIDNotFound):
				return notFoundf("group %q has no members", group)
			case !errors.Is(err, kerr.NotCoordinator):
				return err
			}
		}
		return conflictf("no running node in this process coordinates group %q", group)
	})
}
