package mirroring

// The audit of the records that a copy keeps, and that its source has purged. No stop waits for them.

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/protocol/ext/mirror"
)

// auditPurges leaves out the records that are older than the source's retention. The clusters delete
// those at different times, so a healthy standby would have a finding for most topics.
func (p *pass) auditPurges(ctx context.Context, topics []plan.Topic) (found []status.Finding) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	keeping := map[string]plan.Topic{}
	for _, t := range topics {
		// Such a copy is only a moment behind deletions that never end.
		follows := plan.Consumed(t.Name, p.localConfigs(t.Name)) && p.definition.Spec.FollowPurges != mirror.NoPurges
		if !t.Switched && !follows && slices.ContainsFunc(t.Copies, func(c plan.Copy) bool { return c.Kept().From < c.Kept().To }) {
			keeping[t.Name] = t
		}
	}
	names := slices.Sorted(maps.Keys(keeping))
	described := p.sourceConfigs(ctx, kmsg.ConfigResourceTypeTopic, names)
	for _, name := range names {
		found = append(found, p.auditPurge(ctx, keeping[name], described[name].configs)...)
	}
	return found
}

// auditPurge returns at most one finding.
func (p *pass) auditPurge(ctx context.Context, t plan.Topic, sourceConfigs map[string]string) []status.Finding {
	sinceMs, byAge := plan.RetainedSince(sourceConfigs, p.o.Clock.NowMs())
	unexpired, _ := kadm.NewClient(p.local).ListOffsetsAfterMilli(ctx, sinceMs, t.Name) // a failure leaves the cause open
	for index, c := range t.Copies {
		kept, cause := c.Kept(), "purged or expired"
		if first, listed := unexpired.Lookup(t.Name, int32(index)); listed && first.Err == nil {
			kept.From = max(kept.From, first.Offset)
			if byAge {
				cause = "purged"
			}
		}
		if kept.From < kept.To {
			return []status.Finding{status.Different.Found("topic "+t.Name, "keeps records that the source has %s, such as offsets %s of partition %d", cause, kept, index)}
		}
	}
	return nil
}
