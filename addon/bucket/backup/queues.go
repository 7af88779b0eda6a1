package backup

import (
	"maps"
	"strings"

	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
)

// queuedTopics returns the topics that a queue reads, and those with a queue's name.
func (s *State) queuedTopics() map[string]bool {
	queues := map[string]bool{}
	for _, encoded := range s.Records {
		record, _ := logrecord.ParseCluster(encoded)
		if c, is := record.(*logrecord.ConfigRecord); is && strings.HasPrefix(c.Name, queuewire.GroupPrefix) {
			queues[c.ResourceName] = true
		}
	}
	topics := maps.Clone(queues)
	for _, g := range s.Groups {
		for _, o := range g.Offsets {
			topics[o.Topic] = topics[o.Topic] || g.Share && queues[g.Name]
		}
	}
	return topics
}
