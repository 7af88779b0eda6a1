package plan

// The stored state may be that of a clone, whose operator has shortened a retention. So a repair adopts no
// config that would delete records which the cluster keeps. It names the config instead.

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/addon/bucket/backup"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
)

// deletesMore reports whether a change of a topic config's effective value can delete records. "" is unset.
func deletesMore(key, from, to string) bool {
	limit := func(text string) uint64 {
		n, _ := strconv.ParseInt(cmp.Or(text, "-1"), 10, 64)
		return uint64(n) // -1 is no limit
	}
	from, to = strings.ToLower(from), strings.ToLower(to)
	gains := func(word string) bool { return strings.Contains(to, word) && !strings.Contains(from, word) }
	switch key {
	case "retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms", queuewire.KeepFinishedMs:
		return limit(to) < limit(from)
	case "cleanup.policy":
		return gains("delete") || gains("compact")
	case queuewire.DeleteOnAck, "remote.log.delete.on.disable":
		return gains("true")
	case queuewire.KeepUnfinished, mirror.FromWriteKey, "remote.storage.enable":
		return from == "true" && to != "true" || key == queuewire.KeepUnfinished && gains("false")
	}
	return false
}

// withoutShorterDefaults leaves the cluster-wide configs that delete records out of some encoded records, and
// returns the topics' defaults with the rest.
func (p *Plan) withoutShorterDefaults(encoded [][]byte) (kept [][]byte, defaults map[string]string) {
	before := p.Defaults(nil)
	var configs []logrecord.ClusterRecord
	for _, e := range encoded {
		record, _ := logrecord.ParseCluster(e)
		if c, is := record.(*logrecord.ConfigRecord); is && c.ResourceName == "" && c.Value != nil && p.Age == Behind {
			after := p.Defaults([]logrecord.ClusterRecord{c})
			if slices.ContainsFunc(LifetimeKeys, func(key string) bool { return deletesMore(key, before[key], after[key]) }) {
				p.Report.Note("the brokers' later %s=%s is left out, as it can delete records; repeat that change if it is yours", c.Name, *c.Value)
				continue
			}
			configs = append(configs, c)
		}
		kept = append(kept, e)
	}
	return kept, p.Defaults(configs)
}

// withoutShorterRetention leaves the configs that delete records out of the changes to topics.
func (p *Plan) withoutShorterRetention(changes []TopicChange, defaults map[string]string) []TopicChange {
	live, before := map[string]backup.Topic{}, p.Defaults(nil)
	for _, t := range p.Live.Topics {
		live[t.Name] = t
	}
	for _, c := range changes {
		for _, key := range slices.Sorted(maps.Keys(c.Configs)) {
			to, change := defaults[key], "removal of "+key
			if value := c.Configs[key]; value != nil {
				to, change = *value, key+"="+*value
			}
			if deletesMore(key, cmp.Or(live[c.Name].Configs[key], before[key]), to) {
				delete(c.Configs, key)
				p.Report.Note("the later %s of topic %s is left out, as it can delete records; repeat that change if it is yours", change, c.Name)
			}
		}
	}
	return slices.DeleteFunc(changes, func(c TopicChange) bool { return c.Partitions == 0 && len(c.Configs) == 0 })
}
