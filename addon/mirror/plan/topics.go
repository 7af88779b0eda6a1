package plan

// Which topics a mirror has, and their configs.

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/queuewire"
)

// TopicView is a topic that the source shows.
type TopicView struct {
	Selected bool // by the mirror's patterns
	Internal bool // says the source
	// Moved means that the topic has switched over alone, whether or not it still exists here.
	Moved            bool
	Exists           bool         // here
	Phase            mirror.Phase // empty unless this mirror has marked it
	Failed           bool         // the source shows an error, or another topic than the one that is copied
	Partitions       int
	SourcePartitions int
}

// TopicStep is what a supervisor does about a topic.
type TopicStep string

// The steps.
const (
	Leave  TopicStep = "leave"
	Report TopicStep = "report" // the source's error
	Create TopicStep = "create"
	Adopt  TopicStep = "adopt"
	Grow   TopicStep = "grow"
)

// Step returns the topic's next step.
func (v TopicView) Step() TopicStep {
	switch {
	case v.Moved: // a copy would replace what the applications have written here
		return Leave
	case v.Phase == mirror.Copying && !v.Failed && v.Partitions < v.SourcePartitions:
		return Grow
	case v.Phase != "" || v.Internal || !v.Selected: // the partitions of a marked topic report its errors
		return Leave
	case v.Failed:
		return Report
	case v.Exists:
		return Adopt
	}
	return Create
}

// partitionsPerStep leaves room for a topic's configs among the 10,000 changes that a controller makes at once.
const partitionsPerStep = 9_000

// NextPartitions returns the number of partitions that Create or Grow gives a copy. A source's topic that
// has grown beyond one request takes several passes.
func NextPartitions(here, there int) int32 { return int32(min(there, here+partitionsPerStep)) }

// Uncopied reports whether the mirror is to copy the topic, and has not begun.
func (v TopicView) Uncopied() bool {
	step := v.Step()
	return step == Report || step == Adopt || step == Create
}

// AcceptsDeadLetters is the config of a dead-letter topic (KIP-1191).
const AcceptsDeadLetters = "errors.deadletterqueue.group.enable"

// copiedConfigs lists the topic configs that describe the data. Those about replicas, disks and tiering
// are each cluster's own. The ones marked true are copied even where they have Kafka's default, so that no
// default of this cluster deletes what the source keeps.
var copiedConfigs = map[string]bool{
	"cleanup.policy": true, "retention.ms": true, "retention.bytes": true, queuewire.KeepUnfinished: true,

	"compression.type": false, "delete.retention.ms": false, "max.compaction.lag.ms": false, "max.message.bytes": false,
	"message.timestamp.after.max.ms": false, "message.timestamp.before.max.ms": false, "message.timestamp.type": false,
	"min.cleanable.dirty.ratio": false, "min.compaction.lag.ms": false, "segment.bytes": false, "segment.ms": false,

	AcceptsDeadLetters: false, queuewire.DeleteOnAck: false, queuewire.KeepFinishedMs: false, queuewire.Owner: false,
	queuewire.DeadLetterSources: false, mirror.FromWriteKey: false,

	"confluent.schema.validation.context.name": false, "sluice.key.schema": false, "sluice.value.schema": false,
}

// Validates reports whether a topic config concerns the validation of records against schemas. The audit compares
// those, but a mirror copies none: without the source's schemas here, they would refuse every producer.
func Validates(key string) bool {
	return strings.HasSuffix(key, ".validation") || strings.HasSuffix(key, ".subject.name.strategy")
}

// Transient reports whether a topic config only serves a mirror or a reassignment of its own cluster.
func Transient(key string) bool {
	return key == mirror.MarkKey || strings.HasSuffix(key, ".replication.throttled.replicas")
}

// Copied reports whether a mirror copies a topic config.
func Copied(key string, isDefault bool) bool {
	always, copied := copiedConfigs[key]
	return copied && (always || !isDefault)
}

// KeepEverything returns the configs for a topic whose own the source does not show.
func KeepEverything() map[string]string {
	return map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
}

// ConfigView has the configs of a topic or a share group.
type ConfigView struct {
	Source map[string]string // those that are copied
	Before map[string]string // Source, as last applied
	Local  map[string]string // those that are set here
}

// ConfigPlan says how to follow the source. Its lists are sorted.
type ConfigPlan struct {
	Set, Unset []string
	// Kept are those to which the operator has given another value than the source's.
	Kept []string
}

// Plan applies what has changed on the source, except where the operator has set a value here.
func (v ConfigView) Plan() (p ConfigPlan) {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(v.Source)), maps.Keys(v.Before))
	slices.Sort(keys)
	for _, key := range slices.Compact(keys) {
		wanted, isWanted := v.Source[key]
		now, isSet := v.Local[key]
		switch before := v.Before[key]; {
		case isSet == isWanted && now == wanted:
		case isSet && now != before:
			p.Kept = append(p.Kept, key)
		case isWanted:
			p.Set = append(p.Set, key)
		default:
			p.Unset = append(p.Unset, key)
		}
	}
	return p
}

// keepingConfigs keep more records, or keep them longer, as their values grow.
var keepingConfigs = []string{"retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms"}

// keepsMore reports whether a config keeps more records with one value than with another, which may be "".
func keepsMore(key, value, other string) bool {
	a, _ := strconv.ParseInt(value, 10, 64)
	b, _ := strconv.ParseInt(other, 10, 64)
	return slices.Contains(keepingConfigs, key) && uint64(max(a, -1)) > uint64(max(b, -1)) // -1 is no limit
}

// Inherited returns ConfigView.Before for a topic that goes back to this cluster. Its local values date from
// before the switch-over, so they follow the source's, unless that would delete records which they keep.
func Inherited(source, local map[string]string) map[string]string {
	before := maps.Clone(local)
	maps.DeleteFunc(before, func(key, value string) bool { return !Copied(key, false) || keepsMore(key, value, source[key]) })
	return before
}
