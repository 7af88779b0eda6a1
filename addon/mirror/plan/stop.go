package plan

import (
	"maps"
	"slices"
	"time"

	"sluice/addon/mirror/status"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/topicpartition"
)

// quietTimes say how long nothing may change on the source. A stop follows a drain, and only confirms it.
var quietTimes = map[mirror.Goal]time.Duration{mirror.Drain: 5 * time.Second, mirror.Stop: time.Second}

// Scope is what the operator has asked to switch over.
type Scope struct {
	Goal   mirror.Goal // Drain, Stop or Force; empty if nothing
	Topics []string    // sorted; nil for the whole mirror
}

// ScopeOf returns the scope of a definition. moved reports whether a topic has switched over alone.
func ScopeOf(goal mirror.Goal, stage *mirror.Stage, moved func(topic string) bool) Scope {
	switch {
	case goal == mirror.Force || goal == mirror.Delete:
		return Scope{Goal: mirror.Force}
	case goal.Drains():
		return Scope{Goal: goal}
	case stage == nil || stage.Goal == mirror.Run:
		return Scope{}
	}
	topics := slices.DeleteFunc(slices.Sorted(slices.Values(stage.Topics)), moved)
	if len(topics) == 0 { // nil would stand for the whole mirror
		return Scope{}
	}
	return Scope{Goal: stage.Goal, Topics: topics}
}

// ForgottenStop reports whether a mirror has switched over, and has lost that decision with the cluster's
// data disks. The commands ask for Stop only once the source's ID is stored. Such a mirror must not
// begin again, because it would take over topics and ACLs that are in use here.
func ForgottenStop(goal mirror.Goal, storedSourceID string, copies int) bool {
	return goal == mirror.Stop && storedSourceID == "" && copies == 0
}

// Has reports whether a topic is in the scope.
func (s Scope) Has(topic string) bool {
	_, found := slices.BinarySearch(s.Topics, topic)
	return found || s.Topics == nil
}

// Undoes reports whether the operator has asked to copy again after a switch-over: that of one topic, or
// with an empty name that of the whole mirror.
func Undoes(goal mirror.Goal, stage *mirror.Stage, topic string, s status.Switch) bool {
	// The request stays in the definition, and must not undo a later switch-over.
	if goal != mirror.Run || stage == nil || stage.Goal != mirror.Run || !slices.Contains(stage.UndoMs, s.AtMs) {
		return false
	}
	return topic == "" && len(stage.Topics) == 0 || slices.Contains(stage.Topics, topic)
}

// Quiet measures how long the source has been quiet and fully copied.
type Quiet struct {
	ends  map[topicpartition.Name]int64 // the source's; nil while anything keeps a stop waiting
	since time.Duration                 // when ends were first seen
}

// Elapsed reports whether the next observation can end the wait.
func (q *Quiet) Elapsed(goal mirror.Goal, now time.Duration) bool {
	return q.ends != nil && now-q.since >= quietTimes[goal]
}

// Observe takes the result of an audit. steady means that the previous one had the same ends, and neither was
// blocked. grown names the topics that have received records in between, sorted.
func (q *Quiet) Observe(ends map[topicpartition.Name]int64, blocked bool, now time.Duration) (steady bool, grown []string) {
	switch {
	case blocked:
		*q = Quiet{}
		return false, nil
	case q.ends != nil && maps.Equal(ends, q.ends):
		return true, nil
	}
	for at, end := range ends {
		if q.ends != nil && end != q.ends[at] {
			grown = append(grown, at.Topic)
		}
	}
	slices.Sort(grown)
	*q = Quiet{ends: ends, since: now}
	return false, slices.Compact(grown)
}

// Accept marks the findings whose loss the operator has accepted.
func Accept(findings []status.Finding, accepted []string) []status.Finding {
	findings = slices.Clone(findings)
	for i, f := range findings {
		findings[i].Accepted = f.Loss != "" && slices.Contains(accepted, f.Loss)
	}
	return findings
}

// Emptied is what a forced stop says about a topic that the mirror has not finished copying again.
func Emptied(topic string) status.Finding {
	return status.Missing.Found("topic "+topic, "was being emptied and copied again, so it may lack keys that it had: before you write to it, "+
		"run `sluice restore %s` if it is empty and has a backup, or rejoin once the source is back", topic)
}

// LeftBehind returns what a forced stop says about the topics that pass a test: those without a running
// copy, and those that group offsets have not waited for.
func LeftBehind(uncopied, behind []string, stops func(topic string) bool) (found []status.Finding) {
	details := map[string]string{}
	for _, name := range behind {
		details[name] = "is behind the groups' offsets, so it may lack output that they write again only if you set them back"
	}
	for _, name := range uncopied {
		details[name] = "was not being copied, so it may lack any of the source's records"
	}
	for _, name := range slices.Sorted(maps.Keys(details)) {
		if stops(name) {
			found = append(found, status.Missing.Found("topic "+name, "%s", details[name]))
		}
	}
	return found
}
