package recovery

// This file asks a broker what its bucket can contribute, and lets it restore that.

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/addon/bucket/backup"
	"sluice/addon/recovery/plan"
	"sluice/client"
)

func (c *Cluster) lookAtBucket(ctx context.Context, view *plan.Cluster) (err error) {
	b := &view.Bucket
	if c.Verify {
		verified, err := c.Restore(ctx, backup.Request{Selection: c.Selection, Verify: true})
		if err != nil {
			return err
		}
		c.damage = slices.DeleteFunc(slices.Clone(verified.LossDetails), func(loss backup.Loss) bool { return !loss.Damage })
		c.Verify = false // it reads the whole bucket
	}
	b.Damage = c.damage
	b.Repair, err = c.Restore(ctx, c.repair(true))
	if err != nil {
		return err
	}
	if b.Repair.Unconfirmed && len(b.Repair.Missing) == 0 {
		b.Confirmation, err = c.Restore(ctx, backup.Request{Confirm: true, DryRun: true})
	}
	if err != nil || !view.ReadyForNamed() {
		return err
	}
	for _, topic := range c.Selection.Topics {
		named, err := c.lookAtNamed(ctx, topic, slices.Contains(b.Repair.Unfinished, topic))
		if err != nil {
			return err
		}
		b.Named = append(b.Named, named)
	}
	return nil
}

// lookAtNamed takes one topic, because each may have been deleted in another state.
func (c *Cluster) lookAtNamed(ctx context.Context, topic string, unfinished bool) (n plan.Named, err error) {
	n = plan.Named{Topic: topic, Absent: !slices.Contains(c.topics, topic), Restored: slices.Contains(c.restored, topic)}
	n.Report, err = c.Restore(ctx, backup.Request{Selection: c.only(topic), DryRun: true})
	if err != nil {
		n.Refusal = err.Error()
	}
	if n.Absent || unfinished { // there may be no leader to ask
		return n, nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	starts, err := kadm.NewClient(c.client).ListStartOffsets(ctx, topic)
	starts.Each(func(start kadm.ListedOffset) { n.Trimmed = n.Trimmed || start.Offset > 0 })
	return n, client.Failed("list the offsets of topic "+topic, err, "")
}

func (c *Cluster) only(topic string) backup.Selection {
	selection := c.Selection
	selection.Topics = []string{topic}
	return selection
}

// repair returns the request for what the cluster has lost. A time without topics applies to the whole cluster.
func (c *Cluster) repair(dryRun bool) backup.Request {
	request := backup.Request{Repair: true, DryRun: dryRun}
	if c.Selection.Whole() {
		request.At = c.Selection.At
	}
	return request
}

// restore passes the operator's consent on only for damage that the step has named.
func (c *Cluster) restore(ctx context.Context, request backup.Request, step plan.Step) error {
	report, err := c.Restore(ctx, request)
	if err != nil {
		return err
	}
	unnamed := func(damage string) bool {
		return !slices.ContainsFunc(step.Losses, func(loss plan.Loss) bool { return loss.Text == damage })
	}
	if report.Refused && slices.ContainsFunc(report.Damage, unnamed) {
		return errors.New("nothing was restored, because that would lose more than the plan names: " +
			strings.Join(report.Damage, "; ") + ". Look again; for damaged objects, add --verify, which reads every object before it plans")
	}
	if report.Refused {
		request.AcceptLoss = true
		report, err = c.Restore(ctx, request)
	}
	switch {
	case err != nil:
		return err
	case report.LiveWriter != "":
		return errors.New("another cluster writes to the bucket: " + report.LiveWriter)
	case len(report.Failures) > 0:
		return errors.New("not restored: " + strings.Join(report.Failures, "; "))
	}
	return nil
}
