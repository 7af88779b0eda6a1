package restore

// The topic configs that delete finished records. They wait for the offsets of the topic's groups.

import (
	"context"
	"slices"
	"strings"

	"sluice/addon/bucket/backup"
	"sluice/internal/shell"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

var deferredKeys = []string{queuewire.DeleteOnAck, queuewire.KeepFinishedMs}

// deferredConfigs reports the command for the configs that it must leave out. A repeated restore may
// use a later state, which lacks them.
func (r *run) deferredConfigs(ctx context.Context) error {
	var records []logrecord.ClusterRecord
	for _, t := range r.Store.Topics {
		live := r.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name})
		var withheld []string
		for _, key := range deferredKeys {
			switch value, set := t.Configs[key]; {
			case !set:
			case !r.mayDeleteUnread(t.Name):
				records = append(records, &logrecord.ConfigRecord{ResourceType: int8(metadata.TopicResource), ResourceName: t.Name, Name: key, Value: &value})
			case live[key] == "":
				withheld = append(withheld, shell.Quote(key+"="+value))
			}
		}
		if len(withheld) > 0 {
			r.Report.Fail("delete on ack in topic %s: once its groups have their offsets, run `sluice config set topic %s %s`",
				t.Name, shell.Operand(t.Name), strings.Join(withheld, " "))
		}
	}
	return r.addRecords(ctx, records)
}

// mayDeleteUnread reports whether delete on ack could delete records of a topic that a group has yet
// to read, because the group has not taken its offsets.
func (r *run) mayDeleteUnread(topic string) bool {
	reads := func(g backup.Group) bool {
		return slices.ContainsFunc(g.Offsets, func(o backup.Offset) bool { return o.Topic == topic })
	}
	i := slices.IndexFunc(r.settled.refused, reads)
	if i < 0 {
		return false
	}
	refused := r.settled.refused[i].Name
	configs := r.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: refused})
	if configs["share.auto.offset.reset"] != "earliest" { // the records that it skips would count as finished
		return true
	}
	return slices.ContainsFunc(r.Store.Groups(), func(g backup.Position) bool { return g.Name != refused && reads(g.Group) })
}
