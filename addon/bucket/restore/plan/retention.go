package plan

// A topic inherits from its brokers how long it keeps records, and a new cluster's brokers may have other
// defaults. A state therefore has the inherited values too, and a restore sets those that would change.

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/addon/bucket/backup"
	"sluice/protocol/ext/keep"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
)

// LifetimeKeys are the topic configs that decide when a record is deleted, or backed up.
var LifetimeKeys = []string{
	"cleanup.policy", "retention.ms", "retention.bytes", "local.retention.ms", "local.retention.bytes",
	"delete.retention.ms", "min.compaction.lag.ms", uploadMaxAgeKey,
}

const uploadMaxAgeKey = "sluice.remote.upload.max.age.ms"

// weakensBackup reports whether an old default would lift the new brokers' bound on the age of records without
// a copy. Earlier releases had none.
func weakensBackup(key, old string) bool { return key == uploadMaxAgeKey && old == "-1" }

// keepRetention gives each topic that the cluster lacks the lifetime that its records had. It precedes the
// report, which then describes the result.
func (p *Plan) keepRetention() {
	survey, defaults := p.Store, p.Defaults(p.Store.Records())
	changed := map[string][]string{} // the topics, by KEY=VALUE
	for _, t := range survey.Topics {
		if p.exists(t) {
			continue
		}
		old := survey.State.Defaults
		if old == nil {
			old = assumeDefaults(t, defaults, p.NowMs)
		}
		configs := map[string]string{}
		maps.Copy(configs, t.Configs)
		// Only both configs keep a backfill, which the new brokers' retention would delete at once.
		if survey.State.BuiltInRetention && configs["retention.ms"] == "" && !mirror.PinsBuiltInRetention(defaults) {
			configs["retention.ms"], configs[mirror.FromWriteKey] = mirror.BuiltInRetentionMs, "true"
			setting := "retention.ms=" + mirror.BuiltInRetentionMs + " with " + mirror.FromWriteKey + "=true"
			changed[setting] = append(changed[setting], t.Name)
		}
		for key, value := range old {
			if _, own := configs[key]; !own && value != defaults[key] && !weakensBackup(key, value) {
				if t.Queued && key == "retention.bytes" { // the old brokers' size spared the jobs, and the topic's would not
					value = "-1"
				}
				configs[key] = value
				changed[key+"="+value] = append(changed[key+"="+value], t.Name)
			}
		}
		// The old brokers' retention time spared the jobs, and the topic's would not.
		chosen := configs["retention.ms"] != t.Configs["retention.ms"] && !mirror.PinsBuiltInRetention(configs)
		if t.Queued && chosen && configs[queuewire.KeepUnfinished] == "" {
			configs[queuewire.KeepUnfinished] = "true"
		}
		t.Configs = configs
	}
	reason := "as the old brokers' default differs from the new ones'"
	if survey.State.Defaults == nil {
		reason = "as the old brokers' default is unknown, and the new ones' would delete records"
	}
	for _, setting := range slices.Sorted(maps.Keys(changed)) {
		p.Report.Note("%s is set on %s, %s", setting, strings.Join(changed[setting], ", "), reason)
	}
}

// assumeDefaults stands in for the defaults that a state of an earlier release lacks. It lifts each limit
// of the new brokers that would delete restored records at once.
func assumeDefaults(t *backup.Recoverable, defaults map[string]string, nowMs int64) map[string]string {
	assumed := map[string]string{}
	retentionMs, _ := strconv.ParseInt(defaults["retention.ms"], 10, 64)
	retentionBytes, _ := strconv.ParseInt(defaults["retention.bytes"], 10, 64)
	if t.Expired(keep.Rule{RetentionMs: retentionMs}, nowMs) {
		assumed["retention.ms"] = "-1"
	}
	for _, h := range t.Heads {
		if retentionBytes >= 0 && h.Bytes > retentionBytes {
			assumed["retention.bytes"] = "-1"
		}
	}
	if t.Tiered() { // it cannot have been compacted
		assumed["cleanup.policy"] = "delete"
	}
	return assumed
}

// Confirm reports what a confirmation lets retention delete, and what an unfinished restore leaves behind.
func (v *View) Confirm(report *backup.Report, retention func(topic string) keep.Rule) {
	live := topicsByID(v.Live)
	var absent []string
	for _, t := range v.Store.Topics {
		if topic, exists := live[t.ID]; !exists {
			absent = append(absent, t.Name)
		} else if t.Expired(retention(topic.Name), v.NowMs) {
			report.Lose("the segments of topic %s that are older than its retention.ms", t.Name)
		}
	}
	if v.Store.Source == nil || v.OwnState {
		return
	}
	report.Harm("no restore of the whole cluster has finished, and a later one will find what this cluster lacks only with --state " + v.Store.Source.Key)
	if len(absent) > 0 {
		report.Harm("the topics that were not restored: " + strings.Join(absent, ", "))
	}
}
