package config

// Retention must not delete a queue's unfinished jobs only because a producer has created the topic before
// the queue. So the retention time of such a topic acts as sluice.finished.retention.ms.

import (
	"maps"
	"slices"
	"strconv"

	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/queuewire"
	"sluice/replication/metadata"
)

// KeepsUnfinished reports whether a topic's retention time waits for its queues. Only the queue of the
// topic's own name has that effect unasked, or any reader could keep a shared topic from shrinking.
func (b *Broker) KeepsUnfinished(image *metadata.Image, topic string) bool {
	own := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic})
	if _, set := own[queuewire.KeepUnfinished]; set {
		return b.topicValue(topicTable.byName[queuewire.KeepUnfinished], own).number == 1
	}
	group := image.Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: topic})
	_, chosen := own["retention.ms"]
	return len(group) > 0 && !chosen && !owntopic.Is(topic) && b.Queue(group) != nil
}

// TopicOverrides returns a topic's own configs, in which KeepsUnfinished has taken effect.
func (b *Broker) TopicOverrides(image *metadata.Image, topic string) map[string]string {
	own := image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic})
	if !b.KeepsUnfinished(image, topic) {
		return own
	}
	retentionMs := b.topicValue(topicTable.byName["retention.ms"], own).number
	if retentionMs < 0 || !slices.Contains(b.topicValue(topicTable.byName["cleanup.policy"], own).list, "delete") {
		return own
	}
	if finishedMs := b.KeepFinishedMs(own); finishedMs >= 0 {
		retentionMs = min(retentionMs, finishedMs)
	}
	effective := map[string]string{}
	maps.Copy(effective, own)
	effective["retention.ms"], effective[queuewire.KeepFinishedMs] = "-1", strconv.FormatInt(retentionMs, 10)
	return effective
}

// DescribeTopicIn is DescribeTopic for an existing topic. It also shows that the retention waits for the
// topic's queue, so that a mirror's copy does too.
func (b *Broker) DescribeTopicIn(image *metadata.Image, topic string, wanted Wanted) []Entry {
	own := b.Shield(topic, image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: topic}))
	if _, set := own[queuewire.KeepUnfinished]; set || !b.KeepsUnfinished(image, topic) {
		return b.DescribeTopic(own, wanted)
	}
	implied := map[string]string{queuewire.KeepUnfinished: "true"}
	maps.Copy(implied, own)
	entries := b.DescribeTopic(implied, wanted)
	if i := slices.IndexFunc(entries, func(e Entry) bool { return e.Name == queuewire.KeepUnfinished }); i >= 0 {
		entries[i].Source, entries[i].Synonyms = SourceDefault, nil
	}
	return entries
}
