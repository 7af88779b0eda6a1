// Package movelist reads the list of the copies that the balancer has started and not yet seen
// complete. The list tells them from an operator's, and makes every broker throttle them.
package movelist

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// Config is the cluster-wide broker config that holds the List.
const Config = "sluice.balance.moves"

// MaxBytes is the limit of a config's value.
const MaxBytes = 32767

// List has one entry for each copy.
type List []Entry

// Entry is a copy of a partition to a broker. Its text is TOPIC:PARTITION:BROKER, followed by :disk
// for a transfer.
type Entry struct {
	ID       topicpartition.Name
	Broker   int32
	Transfer bool // between the broker's own disks
}

// Read returns the move list in the metadata, without any entry that is malformed.
func Read(image *metadata.Image) List {
	return parse(image.Configs(metadata.ConfigResource{Type: metadata.BrokerResource})[Config])
}

func parse(text string) (l List) {
	for entry := range strings.SplitSeq(text, ",") {
		fields := strings.Split(entry, ":")
		transfer := len(fields) == 4 && fields[3] == "disk"
		if len(fields) != 3 && !transfer {
			continue
		}
		index, indexErr := strconv.ParseUint(fields[1], 10, 31)
		broker, brokerErr := strconv.ParseUint(fields[2], 10, 31)
		if indexErr == nil && brokerErr == nil {
			l = append(l, Entry{topicpartition.Of(fields[0], int32(index)), int32(broker), transfer})
		}
	}
	return l
}

func (l List) String() string {
	entries := make([]string, len(l))
	for i, e := range l {
		entries[i] = fmt.Sprintf("%s:%d:%d", e.ID.Topic, e.ID.Partition, e.Broker)
		if e.Transfer {
			entries[i] += ":disk"
		}
	}
	return strings.Join(entries, ",")
}

// ThrottleChanges returns a delta that also lists, among the changed configs, the topics whose
// throttled replicas the move list has changed.
func ThrottleChanges(d *metadata.Delta) *metadata.Delta {
	if d.Prev == nil || !slices.Contains(d.ConfigsChanged, metadata.ConfigResource{Type: metadata.BrokerResource}) {
		return d
	}
	wider := *d
	wider.ConfigsChanged = slices.Clone(d.ConfigsChanged)
	for _, e := range slices.Concat(Read(d.Prev), Read(d.Next)) {
		if topic := (metadata.ConfigResource{Type: metadata.TopicResource, Name: e.ID.Topic}); !slices.Contains(wider.ConfigsChanged, topic) {
			wider.ConfigsChanged = append(wider.ConfigsChanged, topic)
		}
	}
	return &wider
}
