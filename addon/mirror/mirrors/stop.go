package mirrors

// The switch-over of a mirror or of some of its topics, and the way back.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/mirror/status"
	"sluice/protocol/ext/mirror"
)

// ErrScope means that Rejoin names the whole mirror although only topics have switched over, or the reverse.
var ErrScope = errors.New("cannot rejoin")

// noLosses replaces the accepted losses with an ID that none has.
var noLosses = []string{"none"}

// Stop is a switch-over.
type Stop struct {
	Topics []string // the names that switch over alone; nil for the whole mirror
	Force  bool
	// Accepted has the IDs of the findings that a planned stop does not wait for.
	Accepted []string
	// LiftFences makes a planned stop delete the recent DENYs that look like fences of the source.
	LiftFences bool
}

// Matching returns the names of the mirror's topics that match the patterns, for Stop or Rejoin.
func (m Mirror) Matching(patterns []string) (names []string, _ error) {
	for _, pattern := range patterns {
		matches, err := mirror.Matcher([]string{pattern})
		if err != nil {
			return nil, err
		}
		before := len(names)
		for _, t := range m.Topics {
			if matches(t.Name) {
				names = append(names, t.Name)
			}
		}
		// A topic without a copy belongs to the stage too, whose audit then names it.
		for _, p := range m.Problems {
			if name, isTopic := strings.CutPrefix(p.Subject, "topic "); isTopic && matches(name) {
				names = append(names, name)
			}
		}
		if len(names) == before {
			return nil, fmt.Errorf("no topic of mirror %s matches %s", m.Name, pattern)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(encoded(&names)) > mirror.MaxStageBytes {
		return nil, fmt.Errorf("the names of %d topics exceed the %d bytes of a stage: take fewer at a time", len(names), mirror.MaxStageBytes)
	}
	return names, nil
}

// SwitchOf returns the decision to stop copying a topic, or nil.
func (m Mirror) SwitchOf(topic string) *status.Switch {
	if i := slices.IndexFunc(m.Topics, func(t status.Topic) bool { return t.Name == topic }); i >= 0 && m.Topics[i].Switch != nil {
		return m.Topics[i].Switch
	}
	return m.Switch
}

// HasStopped reports whether a topic has switched over, and is writable.
func (m Mirror) HasStopped(topic string) bool {
	return m.SwitchOf(topic) != nil && !slices.ContainsFunc(m.Partitions, func(p status.Partition) bool { return p.Topic == topic && p.State != status.Stopped })
}

// own returns those of the topics that the mirror has marked or stopped.
func (s Stop) own(m Mirror) (topics []string) {
	for _, t := range m.Topics {
		if _, found := slices.BinarySearch(s.Topics, t.Name); found {
			topics = append(topics, t.Name)
		}
	}
	return topics
}

// Decided reports whether the brokers have decided to switch over, and go on with it by themselves.
func (s Stop) Decided(m Mirror) bool {
	topics := s.own(m)
	return m.Switch != nil || len(topics) > 0 && !slices.ContainsFunc(topics, func(name string) bool { return m.SwitchOf(name) == nil })
}

func (s Stop) done(m Mirror) bool {
	if s.Topics == nil {
		return m.State == status.Stopped
	}
	return s.Decided(m) && !slices.ContainsFunc(s.own(m), func(name string) bool { return !m.HasStopped(name) })
}

// goal returns the goal that a mirror has for the stop's topics.
func (s Stop) goal(m Mirror) mirror.Goal {
	switch stage := m.Spec.Stage; {
	case s.Topics == nil || m.Goal == mirror.Force || m.Goal == mirror.Delete:
		return m.Goal
	case stage != nil && slices.Equal(stage.Topics, s.Topics):
		return stage.Goal
	}
	return mirror.Run
}

func (s Stop) change(m Mirror, goal mirror.Goal) Change {
	spec := m.Spec
	spec.LiftFences = s.LiftFences // an abandoned stop may have left its consent behind
	if s.Topics == nil {
		if spec.LiftFences == m.Spec.LiftFences {
			return Change{Goal: goal}
		}
		return Change{Spec: &spec, Goal: goal}
	}
	spec.Stage = &mirror.Stage{Goal: goal, Topics: s.Topics}
	if goal == mirror.Force {
		return Change{Spec: &spec}
	}
	return Change{Spec: &spec, Goal: mirror.Run} // a paused mirror must copy meanwhile
}

// Check refuses a planned stop or a stage that has no copy, which is probably a mistake in a pattern. It
// also refuses to lift fences where no stop can, which would pass for a success.
func (s Stop) Check(m Mirror) error {
	switch {
	case s.LiftFences && (s.Force || s.Decided(m) && !m.Spec.LiftFences):
		return fmt.Errorf("only a planned stop of mirror %s lifts fences, before it switches over: remove them with `sluice acl remove`", m.Name)
	case s.Topics != nil && len(s.own(m)) == 0:
		return fmt.Errorf("mirror %s has copied none of those topics: `sluice mirror describe %[1]s` says why", m.Name)
	case !s.Force && m.Settled() && m.Switch == nil && len(m.Topics) == 0:
		return fmt.Errorf("mirror %s has copied no topic: `sluice mirror describe %[1]s` says why, and `sluice mirror delete %[1]s` removes it", m.Name)
	}
	return nil
}

// Begin asks for the stop, unless the brokers have decided it.
func (s Stop) Begin(ctx context.Context, cl *kgo.Client, m Mirror) error {
	if s.Decided(m) {
		return nil
	}
	change := s.change(m, mirror.Drain)
	if s.Force {
		change = s.change(m, mirror.Force)
	}
	change.Accepted = s.Accepted
	return change.replacing(m).write(ctx, cl, m.Name)
}

// Conduct returns when the topics are writable, and shows each look at the mirror to watch. It asks for a planned
// stop only while the source is quiet, so the brokers do not switch over later if the caller dies while it waits.
func (s Stop) Conduct(ctx context.Context, cl *kgo.Client, name string, watch func(Mirror)) (Mirror, error) {
	const confirmation = 5 * time.Second // a stop that takes longer has met new records
	var stopAsked time.Time
	return Await(ctx, cl, name, func(m Mirror) bool {
		watch(m)
		goal := s.goal(m)
		wanted := goal
		switch {
		case s.Force || s.Decided(m) || !m.Supervised || goal == mirror.Force || goal == mirror.Delete:
		case m.Drained && goal.Drains():
			wanted = mirror.Stop
			stopAsked = time.Now()
		case goal != mirror.Stop || time.Since(stopAsked) > confirmation && len(m.Problems)+len(m.Waiting) > 0:
			wanted = mirror.Drain
		}
		if wanted != goal {
			_ = s.change(m, wanted).write(ctx, cl, name) // the next look repeats it
		}
		return s.done(m)
	})
}

// Withdraw ends the request, and gives the mirror the goal that it had before Begin. The brokers may have
// decided just before, so it returns a look that follows the change.
func (s Stop) Withdraw(ctx context.Context, cl *kgo.Client, before Mirror) (Mirror, error) {
	if before.Goal == mirror.Force || before.Goal == mirror.Delete {
		return before, nil
	}
	change := Change{Goal: mirror.Run}
	if before.Goal == mirror.Pause {
		change.Goal = mirror.Pause
	}
	if s.Topics != nil || s.LiftFences {
		change.Spec = before.WithoutStage()
	}
	if len(s.Accepted) > 0 { // the consent covers no later stop
		change.Accepted = noLosses
	}
	if err := change.write(ctx, cl, before.Name); err != nil {
		return before, fmt.Errorf("cannot end the stop; run `sluice mirror resume %s`: %w", before.Name, err)
	}
	m, err := Await(ctx, cl, before.Name, func(m Mirror) bool { return change.Shows(m) && m.Supervised })
	if err != nil {
		return m, fmt.Errorf("the stop is withdrawn, but no broker has told whether the mirror had switched over; run `sluice mirror describe %s`: %w", before.Name, err)
	}
	return m, nil
}

// WithoutStage returns the spec without the requests of a stop, or nil if the mirror has stopped.
func (m Mirror) WithoutStage() *mirror.Spec {
	if m.Switch != nil {
		return nil
	}
	spec := m.Spec
	spec.Stage = nil
	spec.LiftFences = false
	return &spec
}

// Rejoin asks to copy topics again that have switched over alone or, if topics is nil, to undo the stop of the
// whole mirror. A topic that has taken records since then waits for the operator's consent to discard them.
func Rejoin(ctx context.Context, cl *kgo.Client, m Mirror, topics []string) (Change, error) {
	stage := &mirror.Stage{Goal: mirror.Run}
	switch {
	case topics == nil && m.Switch != nil:
		stage.UndoMs = []int64{m.Switch.AtMs}
	case m.Switch != nil:
		return Change{}, fmt.Errorf("%w some topics: the whole mirror has switched over, so rejoin that first", ErrScope)
	}
	for _, t := range m.Topics {
		if t.Switch != nil && slices.Contains(topics, t.Name) {
			stage.Topics = append(stage.Topics, t.Name)
			stage.UndoMs = append(stage.UndoMs, t.Switch.AtMs)
		}
	}
	if topics == nil && m.Switch == nil && slices.ContainsFunc(m.Topics, func(t status.Topic) bool { return t.Switch != nil }) {
		return Change{}, fmt.Errorf("%w the whole mirror: only some topics have switched over, so name them", ErrScope)
	}
	slices.Sort(stage.UndoMs)
	stage.UndoMs = slices.Compact(stage.UndoMs)
	spec := m.Spec
	spec.Stage = stage
	spec.LiftFences = false
	change := Change{Spec: &spec, Goal: mirror.Run, Accepted: noLosses}
	return change, change.write(ctx, cl, m.Name)
}

// Rejoined reports whether the brokers have undone the switch-overs that Rejoin has named.
func (m Mirror) Rejoined(topics []string) bool {
	return m.Supervised && m.Switch == nil && !slices.ContainsFunc(topics, func(name string) bool { return m.SwitchOf(name) != nil })
}

// Resumption returns the change that makes a mirror copy, and ends a stop that was abandoned. With accept it
// covers the losses that the mirror shows now.
func (m Mirror) Resumption(accept bool) Change {
	change := Change{Goal: mirror.Run}
	if m.Spec.LiftFences || m.Spec.Stage != nil && m.Spec.Stage.Goal.Drains() {
		change.Spec = m.WithoutStage()
	}
	for _, loss := range m.Losses() {
		if accept {
			change.Accepted = append(change.Accepted, loss.Loss)
		}
	}
	return change
}
