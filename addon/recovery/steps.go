package recovery

// This file carries out the steps of a cluster's plan.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/bucket/backup"
	"sluice/addon/recovery/plan"
	"sluice/client"
	"sluice/client/partitions"
	"sluice/client/quorum"
	"sluice/protocol/topicpartition"
)

// electionBatch keeps an election below the controller's limit on the records of one operation.
const electionBatch = 1000

// Do implements Subject.
func (c *Cluster) Do(ctx context.Context, step plan.Step) error {
	switch step.Action {
	case plan.RemoveVoter, plan.AddVoter:
		return c.changeVoter(ctx, step)
	case plan.Elect:
		return c.elect(ctx, step.Elections)
	case plan.Repair:
		err := c.restore(ctx, c.repair(false), step)
		if err == nil && c.Selection.Whole() { // from now on the cluster has a history of its own
			c.Selection.At = time.Time{}
		}
		return err
	case plan.RestoreTopic:
		c.restored = append(c.restored, step.Topic) // an error ends the run
		return c.restore(ctx, backup.Request{Selection: c.only(step.Topic)}, step)
	case plan.AbortHanging:
		return c.abortHanging(ctx)
	case plan.LowerGroups:
		return c.lowerGroups(ctx, step.Positions)
	case plan.Confirm:
		return c.restore(ctx, backup.Request{Confirm: true}, step)
	}
	return fmt.Errorf("%s is not a step on a cluster", step.Action)
}

func (c *Cluster) changeVoter(ctx context.Context, step plan.Step) (err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	v := quorum.Voter{ID: step.Voter.ID, Directory: step.Voter.Directory, Host: step.Voter.Host, Port: step.Voter.Port}
	if step.Action == plan.AddVoter {
		err = c.quorum.Add(ctx, c.client, v, c.Timeout)
	} else {
		err = quorum.Remove(ctx, c.client, v)
	}
	// A controller with controller.quorum.auto.join.enable makes the same changes. The next look shows the result.
	if errors.Is(err, kerr.DuplicateVoter) || errors.Is(err, kerr.VoterNotFound) || errors.Is(err, kerr.RequestTimedOut) {
		return nil
	}
	return err
}

func (c *Cluster) elect(ctx context.Context, elections []plan.Election) error {
	planned := map[topicpartition.Name]bool{}
	for _, e := range elections {
		planned[topicpartition.Of(e.Topic, e.Partition)] = true
	}
	choices := slices.DeleteFunc(slices.Clone(c.choices), func(choice partitions.Choice) bool {
		return !planned[topicpartition.Of(choice.Topic, choice.Partition)]
	})
	for batch := range slices.Chunk(choices, electionBatch) {
		if err := c.electBatch(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) electBatch(ctx context.Context, choices []partitions.Choice) error {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	results, err := partitions.ElectChosen(ctx, c.client, choices)
	for _, r := range results {
		if err == nil && !errors.Is(r.Err, kerr.ElectionNotNeeded) {
			err = client.Failed(fmt.Sprintf("elect a leader for %s-%d", r.Topic, r.Partition), r.Err, r.Message)
		}
	}
	return err
}
