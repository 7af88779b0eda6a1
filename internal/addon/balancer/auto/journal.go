package auto

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/client/balance"
	"sluice/internal/contract/topicpartition"
	"sluice/replication/metadata"
)

// JournalConfig is the cluster-wide broker config that holds the Journal.
const JournalConfig = "sluice.balance.moves"

// maxJournalBytes is the limit of a config's value.
const maxJournalBytes = 32767

// Journal lists the copies that the balancer has started and not yet seen complete. It tells them
// from an operator's, and it is what makes brokers throttle them.
type Journal []Entry

// Entry is a copy of a partition to a broker. Its text is TOPIC:PARTITION:BROKER, followed by :disk
// for a transfer.
type Entry struct {
	ID       topicpartition.Name
	Broker   int32
	Transfer bool // between the broker's own disks
}

// ReadJournal returns the journal in the metadata, without any entry that is malformed.
func ReadJournal(image *metadata.Image) Journal {
	return parseJournal(image.Configs(metadata.ConfigResource{Type: metadata.BrokerResource})[JournalConfig])
}

func parseJournal(text string) (j Journal) {
	for entry := range strings.SplitSeq(text, ",") {
		fields := strings.Split(entry, ":")
		transfer := len(fields) == 4 && fields[3] == "disk"
		if len(fields) != 3 && !transfer {
			continue
		}
		index, indexErr := strconv.ParseUint(fields[1], 10, 31)
		broker, brokerErr := strconv.ParseUint(fields[2], 10, 31)
		if indexErr == nil && brokerErr == nil {
			j = append(j, Entry{topicpartition.Of(fields[0], int32(index)), int32(broker), transfer})
		}
	}
	return j
}

func (j Journal) String() string {
	entries := make([]string, len(j))
	for i, e := range j {
		entries[i] = fmt.Sprintf("%s:%d:%d", e.ID.Topic, e.ID.Partition, e.Broker)
		if e.Transfer {
			entries[i] += ":disk"
		}
	}
	return strings.Join(entries, ",")
}

// request returns the request that stores the journal. An empty one leaves no config behind.
func (j Journal) request() *kmsg.IncrementalAlterConfigsRequest {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: JournalConfig, Op: kmsg.IncrementalAlterConfigOpDelete}
	if len(j) > 0 {
		change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, new(j.String())
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}}
}

// entriesOf returns the copies of a move.
func entriesOf(m *balance.Move) (j Journal) {
	if m.Transfer != nil {
		return Journal{{m.ID(), m.Transfer.Broker, true}}
	}
	for _, id := range m.Added() {
		j = append(j, Entry{ID: m.ID(), Broker: id})
	}
	return j
}

// owns reports whether a partition's reassignment is the balancer's. An operator who gives it another
// target takes it over.
func (j Journal) owns(id topicpartition.Name, p *metadata.Partition) bool {
	return p != nil && len(p.Adding) > 0 && !slices.ContainsFunc(p.Adding, func(to metadata.BrokerID) bool {
		return !slices.Contains(j, Entry{ID: id, Broker: int32(to)})
	})
}

// ThrottleChanges returns a delta that also lists, among the changed configs, the topics whose
// throttled replicas the journal has changed.
func ThrottleChanges(d *metadata.Delta) *metadata.Delta {
	if d.Prev == nil || !slices.Contains(d.ConfigsChanged, metadata.ConfigResource{Type: metadata.BrokerResource}) {
		return d
	}
	wider := *d
	wider.ConfigsChanged = slices.Clone(d.ConfigsChanged)
	for _, e := range slices.Concat(ReadJournal(d.Prev), ReadJournal(d.Next)) {
		if topic := (metadata.ConfigResource{Type: metadata.TopicResource, Name: e.ID.Topic}); !slices.Contains(wider.ConfigsChanged, topic) {
			wider.ConfigsChanged = append(wider.ConfigsChanged, topic)
		}
	}
	return &wider
}
