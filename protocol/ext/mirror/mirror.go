// Package mirror holds what the controller and the add-on agree on about mirrors: the configs that
// define one, and the mark on its topics (docs/operate/mirror.md).
//
// Nodes of different releases store and exchange the JSON of these types, so fields may be added but not
// changed.
package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"sluice/protocol/ext/owntopic"
)

// Feature is in the registration of a broker that serves mirrors. It is never finalized.
const Feature = "sluice.mirrors"

// MaxMirrors limits the mirrors of a cluster.
const MaxMirrors = 100

// A Part is one of the cluster configs that define a mirror. Each changes without the others.
type Part string

// The parts. A mirror exists while it has a SpecPart.
const (
	SourcePart   Part = "source"   // the JSON of a Source
	SpecPart     Part = "spec"     // the JSON of a Spec
	GoalPart     Part = "goal"     // a Goal; Run if unset
	AcceptedPart Part = "accepted" // the IDs of the losses that the operator has accepted, with commas
)

const keyPrefix = "sluice.mirrors."

// Key returns the name of the config for a mirror.
func (p Part) Key(mirror string) string { return keyPrefix + mirror + "." + string(p) }

// Keys returns the names of all of a mirror's configs.
func Keys(mirror string) []string {
	return []string{SourcePart.Key(mirror), SpecPart.Key(mirror), GoalPart.Key(mirror), AcceptedPart.Key(mirror)}
}

// IsKey reports whether a cluster config belongs to a mirror.
func IsKey(key string) bool { return strings.HasPrefix(key, keyPrefix) }

// Is reports whether a cluster config is that part of any mirror.
func (p Part) Is(key string) bool { return IsKey(key) && strings.HasSuffix(key, "."+string(p)) }

// Goal is what the operator wants a mirror to do.
type Goal string

// The goals. A stop can be taken back only until the brokers have begun to seal the topics.
const (
	Run    Goal = "run"
	Pause  Goal = "pause"
	Drain  Goal = "drain"  // run, and report when the source is quiet and fully copied
	Stop   Goal = "stop"   // at such a time
	Force  Goal = "force"  // stop now
	Delete Goal = "delete" // stop now, and remove the mirror
)

// GoalIn returns a mirror's goal in the cluster configs, or "" if there is no such mirror.
func GoalIn(configs map[string]string, name string) Goal {
	if _, exists := configs[SpecPart.Key(name)]; !exists {
		return ""
	}
	return cmp.Or(Goal(configs[GoalPart.Key(name)]), Run)
}

// Contacts reports whether the brokers send requests to the source.
func (g Goal) Contacts() bool { return g == Run || g.Drains() }

// Drains reports whether the brokers watch for the source to be quiet.
func (g Goal) Drains() bool { return g == Drain || g == Stop }

// Purges says which copies delete the records that the source purges.
type Purges string

// The choices. A spec without one has ConsumedPurges.
const (
	ConsumedPurges Purges = "consumed" // those of topics whose consumers delete what they have finished
	AllPurges      Purges = "all"
	NoPurges       Purges = "none"
)

// Spec says what a mirror copies.
type Spec struct {
	// Topics and Exclude are regular expressions, each for a whole name.
	Topics  []string `json:"topics"`
	Exclude []string `json:"exclude,omitempty"`
	// StartMs is the time of the first records to copy, or 0 for the beginning. It applies to a partition
	// when its copy begins.
	StartMs int64 `json:"startMs,omitempty"`
	// BytesPerSecond limits the traffic of all brokers together; 0 is no limit.
	BytesPerSecond int64 `json:"bytesPerSecond,omitempty"`
	ACLs           bool  `json:"acls,omitempty"`
	// ExcludeGroups are regular expressions for the groups whose offsets and settings stay as they are here.
	ExcludeGroups []string `json:"excludeGroups,omitempty"`
	// FollowPurges may be empty.
	FollowPurges Purges `json:"followPurges,omitempty"`
	// Stage is no Goal, because that applies to the whole mirror.
	Stage *Stage `json:"stage,omitempty"`
	// LiftFences lets the planned stop that is waiting delete the recent DENYs that look like fences of the
	// source. Each stop overwrites it, so that it covers no later one.
	LiftFences bool `json:"liftFences,omitempty"`
}

// MaxStageBytes limits the names of a Stage, which must fit into one config.
const MaxStageBytes = 24_000

// Stage asks to switch over some topics alone, or to undo a switch-over.
type Stage struct {
	// Goal is Drain, Stop or Force for Topics. Run copies them again, or without Topics the whole mirror.
	Goal   Goal     `json:"goal"`
	Topics []string `json:"topics,omitempty"` // names
	// UndoMs has the AtMs of each Switch that Run undoes.
	UndoMs []int64 `json:"undoMs,omitempty"`
}

// Check returns why the spec is invalid, or nil.
func (s Spec) Check() error {
	switch {
	case len(s.Topics) == 0:
		return errors.New("a mirror needs a pattern for its topics")
	case s.StartMs < 0 || s.BytesPerSecond < 0:
		return errors.New("the start time and the rate must not be negative")
	case !slices.Contains([]Purges{"", ConsumedPurges, AllPurges, NoPurges}, s.FollowPurges):
		return fmt.Errorf("%q does not say which purges to follow: want consumed, all or none", s.FollowPurges)
	case s.Stage != nil && !slices.Contains([]Goal{Run, Drain, Stop, Force}, s.Stage.Goal):
		return fmt.Errorf("%q is not the goal of a stage", s.Stage.Goal)
	}
	_, err := s.Selector()
	_, invalid := anyOf(s.ExcludeGroups)
	return cmp.Or(err, invalid)
}

// Matcher returns the test for the names that match a pattern as a whole.
func Matcher(patterns []string) (func(name string) bool, error) {
	matching, err := anyOf(patterns)
	return func(name string) bool { return err == nil && len(patterns) > 0 && matching.MatchString(name) }, err
}

// Matcher returns the test for the topics that the patterns of a valid spec ask for, even internal ones.
func (s Spec) Matcher() func(topic string) bool {
	included, _ := Matcher(s.Topics)
	excluded, _ := Matcher(s.Exclude)
	return func(topic string) bool { return included(topic) && !excluded(topic) }
}

// Selector returns the test for the topics to copy. No pattern selects a topic with the brokers' own state.
// Vendors keep theirs in topics that begin with two underscores, so only a pattern that begins so selects those.
func (s Spec) Selector() (func(topic string) bool, error) {
	const reserved = "__"
	if _, err := anyOf(slices.Concat(s.Topics, s.Exclude)); err != nil {
		return nil, err
	}
	matches := s.Matcher()
	named, _ := Matcher(slices.DeleteFunc(slices.Clone(s.Topics), func(p string) bool { return !strings.HasPrefix(p, reserved) }))
	return func(topic string) bool {
		return matches(topic) && !owntopic.Is(topic) && (!strings.HasPrefix(topic, reserved) || named(topic))
	}, nil
}

func anyOf(patterns []string) (*regexp.Regexp, error) {
	var groups []string
	for _, p := range patterns {
		if _, err := regexp.Compile(p); err != nil {
			return nil, fmt.Errorf("%q is not a regular expression, such as orders or 'shop\\..*': %w", p, err)
		}
		groups = append(groups, "(?:"+p+")")
	}
	return regexp.Compile("^(?:" + strings.Join(groups, "|") + ")$")
}

// CheckName returns why a name cannot be a mirror's, or nil.
func CheckName(name string) error {
	const maxBytes, letters = 64, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	if name == "" || len(name) > maxBytes || strings.Trim(name, letters) != "" {
		return fmt.Errorf("%q cannot name a mirror: want 1 to %d letters, digits, '_' or '-'", name, maxBytes)
	}
	return nil
}

// Names returns the mirrors that the cluster configs define, sorted.
func Names(configs map[string]string) (names []string) {
	for key := range configs {
		if name, found := strings.CutSuffix(key, "."+string(SpecPart)); found && IsKey(name) {
			names = append(names, strings.TrimPrefix(name, keyPrefix))
		}
	}
	slices.Sort(names)
	return names
}
