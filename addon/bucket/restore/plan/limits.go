package plan

import (
	"fmt"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// GroupLimits says where the groups may stand once the topics are restored.
type GroupLimits struct {
	Topic   func(name string) (*metadata.Topic, bool)
	Rewound backup.Rewound // has every group of the state
	// Starts and Ends are those of each partition that has a leader.
	Starts, Ends map[topicpartition.Key]int64
	// StoredEnds are where the logs ended when the offsets were stored. Surviving says, for those of them
	// that have leaders, up to which offset they still have the same records.
	StoredEnds map[uuid.UUID][]backup.LogEnd
	Surviving  map[topicpartition.Key]int64
}

// Fit returns the offsets to set for those that a group has lost. It fails if a partition has no leader.
func (l GroupLimits) Fit(g backup.Group) (offsets []backup.Offset, _ error) {
	rewound := l.Rewound.Groups[slices.IndexFunc(l.Rewound.Groups, func(other backup.Group) bool { return other.Name == g.Name })]
	for _, o := range rewound.Offsets {
		t, exists := l.Topic(o.Topic)
		if _, wanted := slices.BinarySearchFunc(g.Offsets, o, backup.Offset.Compare); !wanted || !exists {
			continue
		}
		k := topicpartition.Key{TopicID: t.ID, Index: o.Partition}
		start, known := l.Starts[k]
		if !known {
			return nil, fmt.Errorf("%s-%d has no leader", o.Topic, o.Partition)
		}
		o.Offset = max(min(o.Offset, l.end(k)), start)
		offsets = append(offsets, o)
	}
	return offsets, nil
}

func (l GroupLimits) end(k topicpartition.Key) int64 {
	// New records may have taken the offsets of lost ones, and a group must not skip them.
	if offset, known := l.Surviving[k]; known && offset < l.StoredEnds[k.TopicID][k.Index].Offset {
		return offset
	}
	return l.Ends[k]
}
