package restore

// What a state keeps of the previous one, because an internal topic has lost records. Without that, the
// next backup would follow the loss.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/logcopy"
	"sluice/addon/bucket/restore/plan"
	"sluice/broker/peer/topiclog"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/topicpartition"
)

// settled is what a restore has brought back as far as it can, or given up. The next state follows the
// cluster there.
type settled struct {
	groups  map[string]bool
	schemas bool
	copies  map[topicpartition.Key]bool // plan.Plan.GiveUp
	// refused has the restored offsets that groups have not taken. The next state keeps them as lost.
	refused []backup.Group
	// predecessor is the state of another generation that the restore has used, or nil.
	predecessor *backup.State
}

// mergeSchemas returns the schemas as they would be without the loss, and the records that _schemas needs
// for that.
func (s *Service) mergeSchemas(ctx context.Context, head topiclog.Head, loss plan.SchemaLoss) (plan.Merged, []backup.SchemaRecord, error) {
	stored, err := backup.ReadSchemas(ctx, s.Tiered.Store(), loss.Key)
	if err != nil {
		return plan.Merged{}, nil, err
	}
	newer, err := topiclog.Since(ctx, s.Schemas, head, loss.From)
	if err != nil {
		return plan.Merged{}, nil, err
	}
	live, err := readSchemas(ctx, s.Schemas, head)
	merged := plan.MergeSchemas(stored, schemaRecords(newer))
	return merged, merged.Appends(live), err
}

// keepLostSchemas returns the merged schemas, or nil if the cluster lacks none.
func (s *Service) keepLostSchemas(ctx context.Context, state *backup.State, logs plan.InternalLogs, head topiclog.Head) (*plan.Merged, error) {
	loss, known := logs.SchemaLoss()
	if !known {
		return nil, fmt.Errorf("%s does not respond", owntopic.Schemas)
	}
	if loss.Key == "" {
		return nil, nil
	}
	merged, appends, err := s.mergeSchemas(ctx, head, loss)
	if errors.Is(err, backup.ErrDamaged) { // nothing is left to keep
		return nil, nil
	}
	if err != nil || len(appends)+len(merged.Conflicts) == 0 {
		return nil, err
	}
	if state.Lost == nil {
		state.Lost = &backup.Lost{}
	}
	state.Lost.Schemas, state.Lost.SchemasFrom = loss.Key, loss.From
	return &merged, nil
}

// lossError tells the operator what a state keeps. It is nil if the cluster has lost nothing.
func lossError(state *backup.State) error {
	var parts []string
	if len(state.LostGroups()) > 0 {
		parts = append(parts, "the offsets of the groups "+backup.Some(groupNames(state.Lost.Groups)))
	}
	if lostSchemas(state) != "" {
		parts = append(parts, "schemas")
	}
	for _, t := range state.Topics {
		if slices.ContainsFunc(t.Copies, func(c logcopy.Copy) bool { return c.Behind && !c.Writable }) {
			parts = append(parts, "records of mirrored topics such as "+t.Name)
			break
		}
	}
	if len(parts) == 0 {
		return nil
	}
	return fmt.Errorf("the cluster has lost %s, which the backup keeps: run `sluice recover`", strings.Join(parts, ", and "))
}

func groupNames(groups []backup.LostGroup) []string {
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.Name
	}
	return names
}
