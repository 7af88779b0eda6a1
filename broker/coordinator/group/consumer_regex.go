package group

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
)

// Limits of regex subscriptions.
const (
	maxRegexBytes   = 8 << 10
	maxRegexSize    = 16 << 10 // characters and operators, after expanding counted repetitions
	maxGroupRegexes = 1_000    // distinct regexes in one group
)

// regexHeartbeatMs is how soon a member with a new regex returns for its assignment.
const regexHeartbeatMs = 100

// validateRegex checks a pattern against RE2's syntax and the limits, without compiling it.
func validateRegex(pattern string) error {
	if len(pattern) > maxRegexBytes {
		return errorf(kerr.InvalidRegularExpression, "SubscribedTopicRegex is longer than %d bytes.", maxRegexBytes)
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err == nil && expandedSize(parsed) <= maxRegexSize {
		return nil
	}
	problem := syntax.ErrLarge
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		problem = e.Code
	}
	return errorf(kerr.InvalidRegularExpression, "SubscribedTopicRegex `%s` is not a valid regular expression: %s.", pattern, problem)
}

// expandedSize estimates the compiled size. The parser has limited nesting and repeat counts.
func expandedSize(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += expandedSize(sub) * max(re.Min, re.Max, 1)
	}
	return size
}

// TopicViewer limits a regex to the topics that a client may see. It is called on any goroutine.
type TopicViewer interface {
	MayDescribe(topic string) bool
}

// regexRefresh tracks the resolution of a group's regexes. A group has at most one RegexJob.
type regexRefresh struct {
	running bool
	version int64       // the Topics.Version of the last result
	backoff timer       // scheduled after the log has refused a result
	viewer  TopicViewer // of the latest heartbeat, as in Kafka
	// rightsChanged is set when a member has logged in again with other groups, until the next job starts.
	// The member would otherwise keep topics that it may no longer read, and miss those that it now may.
	rightsChanged bool
}

// RegexJob asks, in machine.Effects.Outside, to match a group's regexes against all topic names,
// which would delay other groups if the machine did it. The driver calls Run on any goroutine and
// then passes the job to Machine.RegexesResolved.
type RegexJob struct {
	group   *consumerGroup // only the machine reads more than its ID
	topics  *Topics
	viewer  TopicViewer
	matches map[string][]string // by regex
}

// Group returns the group's ID.
func (j *RegexJob) Group() string { return j.group.id }

// Run does the matching. It calls proceed between steps; if that returns false, so does Run, and
// the job must be discarded.
func (j *RegexJob) Run(proceed func() bool) bool {
	for pattern := range j.matches {
		re, err := regexp.Compile(pattern)
		if err != nil {
			continue // stored by Kafka in a syntax that Go rejects: it matches nothing
		}
		re.Longest() // finds a match of the whole name if there is one
		for name := range j.topics.Names {
			if !proceed() {
				return false
			}
			if re.FindString(name) == name && (j.viewer == nil || j.viewer.MayDescribe(name)) {
				j.matches[pattern] = append(j.matches[pattern], name)
			}
		}
	}
	return true
}

func (g *consumerGroup) isUnresolved(regex string) bool {
	return regex != "" && g.resolved[regex] == nil
}

// HasStaleRegexes reports whether a consumer group has yet to match a regex against the current topics.
func (m *Machine) HasStaleRegexes(id string) bool {
	g := m.consumer(id)
	if g == nil {
		return false
	}
	topics := m.env.Topics()
	for regex := range g.regexes {
		if g.isStale(regex, topics) {
			return true
		}
	}
	return false
}

func (g *consumerGroup) isStale(regex string, topics *Topics) bool {
	return g.regexRefresh.version != topics.Version || g.isUnresolved(regex)
}

// refreshRegexes starts a job for the new regexes, or for all if the topics or the rights have changed.
func (g *consumerGroup) refreshRegexes(o *op) {
	refresh := &g.regexRefresh
	if len(g.regexes) == 0 || refresh.running || refresh.backoff.Scheduled() {
		return
	}
	if refresh.rightsChanged {
		refresh.version, refresh.rightsChanged = noVersion, false
	}
	job := &RegexJob{group: g, topics: o.topics, viewer: refresh.viewer, matches: map[string][]string{}}
	for regex := range g.regexes {
		if g.isStale(regex, o.topics) {
			job.matches[regex] = nil
		}
	}
	if len(job.matches) > 0 {
		refresh.running = true
		o.onRollback(func() { refresh.running = false })
		o.effects.Outside = append(o.effects.Outside, job)
	}
}

// RegexesResolved stores the result of a job and bumps the group epoch if subscriptions changed.
func (m *Machine) RegexesResolved(nowMs int64, job *RegexJob) machine.Effects {
	g := job.group
	if m.consumer(g.id) != g {
		return machine.Effects{} // deleted, converted or reloaded in the meantime
	}
	o := m.begin(nowMs)
	refresh := &g.regexRefresh
	refresh.running, refresh.version = false, job.topics.Version
	o.onRollback(func() {
		refresh.version = noVersion
		o.timers.Schedule(&refresh.backoff, nowMs+writeRetryMs)
	})
	var why cause
	for _, regex := range sortedKeys(job.matches) {
		topics := job.matches[regex]
		changed := !slices.Equal(topics, g.matches(regex))
		if g.regexes[regex] == 0 || !changed && !g.isUnresolved(regex) {
			continue
		}
		o.write(g, logrecord.KeyConsumerRegex, regex, &logrecord.ResolvedRegex{Topics: topics, Version: job.topics.Version, TimestampMs: nowMs})
		if changed || g.hasUnsubscribedTarget(regex, o.topics) {
			why.event = regexMatchesChanged
		}
	}
	g.advanceEpoch(o, why)
	g.refreshRegexes(o)
	return o.effects
}

// hasUnsubscribedTarget reports whether a member with this regex ("" for none) has partitions of a
// former subscription in its target. They need a new owner even if the regex matches nothing.
func (g *consumerGroup) hasUnsubscribedTarget(regex string, topics *Topics) bool {
	for id, m := range g.members {
		unsubscribed := func(p topicpartition.Key) bool { return !g.subscribes(m, p.TopicID, topics) }
		if m.regex() == regex && slices.ContainsFunc(g.targets[id], unsubscribed) {
			return true
		}
	}
	return false
}

// releaseRegex deletes the resolution of a regex that no member uses any more.
func (g *consumerGroup) releaseRegex(o *op, regex string) {
	if g.regexes[regex] == 0 && g.resolved[regex] != nil {
		o.write(g, logrecord.KeyConsumerRegex, regex, nil)
	}
}
