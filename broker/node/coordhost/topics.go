package coordhost

import (
	"slices"

	"sluice/broker/coordinator/group"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// topicsOf returns the group machines' view of an image.
func topicsOf(image *metadata.Image) *group.Topics {
	return &group.Topics{
		Version: image.Offset(),
		ByName:  func(name string) (group.TopicLayout, bool) { return layoutOf(image.Topic(name)) },
		ByID:    func(id uuid.UUID) (group.TopicLayout, bool) { return layoutOf(image.TopicByID(id)) },
		Names: func(yield func(string) bool) {
			image.Topics()(func(t *metadata.Topic) bool { return yield(t.Name) })
		},
	}
}

func layoutOf(t *metadata.Topic, exists bool) (group.TopicLayout, bool) {
	if !exists {
		return group.TopicLayout{}, false
	}
	return group.TopicLayout{Name: t.Name, ID: t.ID, Partitions: int32(len(t.Partitions))}, true
}

// changesLayouts reports whether a delta creates, deletes or expands a topic. Leader and ISR
// changes do not affect assignments.
func changesLayouts(d *metadata.Delta) bool {
	expanded := func(c metadata.TopicChange) bool {
		before, ok := d.Prev.TopicByID(c.Topic.ID)
		return !ok || len(before.Partitions) != len(c.Topic.Partitions)
	}
	return len(d.TopicsCreated) > 0 || len(d.TopicsDeleted) > 0 || slices.ContainsFunc(d.TopicsChanged, expanded)
}
