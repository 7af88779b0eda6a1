package groups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/offsets"
)

// ErrActive is the error of PlanReset for a group that has members.
var ErrActive = fmt.Errorf("the group has members: %w", kerr.NonEmptyGroup)

// Target says where a reset moves a group's offsets.
type Target struct {
	kind     targetKind
	position offsets.Position // for toPosition
	shift    int64            // for byShift
}

type targetKind uint8

const (
	toPosition targetKind = iota
	toCurrent
	byShift
)

// To moves to a position, clamped to the log.
func To(p offsets.Position) Target { return Target{kind: toPosition, position: p} }

// Current keeps the committed offsets, and moves to the end where there is none.
func Current() Target { return Target{kind: toCurrent} }

// By adds n to the committed offsets, clamped to the log. Every partition must have a commit.
func By(n int64) Target { return Target{kind: byShift, shift: n} }

// Move is the effect of a reset on one partition.
type Move struct {
	Topic     string
	Partition int32
	From      int64 // Unknown if nothing is committed
	To        int64
}

// PlanReset returns the sorted moves of a reset, and changes nothing. An empty selection stands for
// the partitions with a stored offset. The group need not exist, but must have no members.
func (g *Group) PlanReset(ctx context.Context, cl *kgo.Client, selection offsets.Selection, target Target) ([]Move, error) {
	if len(g.Members) > 0 {
		return nil, ErrActive
	}
	if len(selection) == 0 {
		selection = g.Stored()
	}
	ranges, err := offsets.Select(ctx, cl, selection, offsets.HighWatermark)
	if err != nil {
		return nil, err
	}
	resolved, err := target.position.Resolve(ctx, cl, ranges)
	if err != nil {
		return nil, err
	}
	var moves []Move
	for _, topic := range slices.Sorted(maps.Keys(ranges)) {
		for _, partition := range slices.Sorted(maps.Keys(ranges[topic])) {
			r := ranges[topic][partition]
			m := Move{Topic: topic, Partition: partition, From: Unknown}
			if p := g.find(topic, partition); p != nil {
				m.From = p.Committed
			}
			switch {
			case target.kind == toPosition:
				m.To = resolved[topic][partition]
			case target.kind == toCurrent && m.From == Unknown:
				m.To = r.End
			case target.kind == toCurrent:
				m.To = m.From
			case m.From == Unknown:
				return nil, fmt.Errorf("cannot shift %s-%d: it has no committed offset", topic, partition)
			default: // clamping the shift rather than the sum avoids an overflow
				m.To = m.From + min(max(target.shift, r.Start-m.From), r.End-m.From)
			}
			moves = append(moves, m)
		}
	}
	return moves, nil
}

// Reset commits planned moves. If the group does not exist, that creates a classic group, so a front
// end calls queue.Client.Reset. The coordinator refuses if a member has joined since the group was
// described.
func (g *Group) Reset(ctx context.Context, cl *kgo.Client, moves []Move) error {
	if len(moves) == 0 {
		return nil
	}
	var commit kadm.Offsets
	for _, m := range moves {
		commit.AddOffset(m.Topic, m.Partition, m.To, Unknown)
	}
	admin := kadm.NewClient(cl)
	if g.Type == Share {
		results, err := admin.AlterShareGroupOffsets(ctx, g.ID, commit)
		return cmp.Or(err, results.Error())
	}
	return admin.CommitAllOffsets(ctx, g.ID, commit)
}
