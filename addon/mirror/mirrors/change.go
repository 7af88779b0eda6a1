package mirrors

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/status"
	"sluice/client"
	"sluice/internal/retry"
	"sluice/internal/timespan"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

// maxAccepted keeps the IDs of the losses within one config.
const maxAccepted = 2000

// The errors of the changing functions.
var (
	ErrExists  = errors.New("a mirror with that name exists")
	ErrStopped = errors.New("the mirror has switched over; `sluice mirror rejoin` undoes that")
)

var polling = retry.Policy{First: 50 * time.Millisecond, Max: time.Second}

// Change is a new value for some parts of a mirror's definition. Nil and empty fields stay as they are.
type Change struct {
	Source   *definition.Source
	Spec     *mirror.Spec
	Goal     mirror.Goal
	Accepted []string
}

// Create defines a mirror. The brokers contact the source afterwards; see Await.
func Create(ctx context.Context, cl *kgo.Client, name string, source definition.Source, spec mirror.Spec) error {
	if err := errors.Join(mirror.CheckName(name), source.Check(), spec.Check()); err != nil {
		return err
	}
	switch _, err := Describe(ctx, cl, name); {
	case err == nil:
		return fmt.Errorf("%w: %s", ErrExists, name)
	case !errors.Is(err, ErrNotFound):
		return err
	}
	return Change{Source: &source, Spec: &spec, Goal: mirror.Run}.write(ctx, cl, name)
}

// Alter changes a mirror. Of one that has switched over, it changes only the goal, towards its end.
func Alter(ctx context.Context, cl *kgo.Client, m Mirror, c Change) error {
	if m.Switch != nil && (c.Goal == "" || c.Goal == mirror.Run || c.Goal == mirror.Pause) {
		return ErrStopped
	}
	return c.replacing(m).write(ctx, cl, m.Name)
}

// replacing ends the consent of an abandoned stop with its goal. It would otherwise cover a later stop.
func (c Change) replacing(m Mirror) Change {
	draining := m.Goal.Drains() || m.Spec.Stage != nil && m.Spec.Stage.Goal.Drains()
	if draining && c.Goal != "" && len(c.Accepted) == 0 {
		c.Accepted = noLosses
	}
	return c
}

func (c Change) write(ctx context.Context, cl *kgo.Client, name string) error {
	var changes []client.ConfigChange
	set := func(part mirror.Part, value string) {
		if value != "" {
			changes = append(changes, client.ConfigChange{Name: part.Key(name), Value: &value})
		}
	}
	set(mirror.SourcePart, encoded(c.Source))
	set(mirror.SpecPart, encoded(c.Spec))
	set(mirror.GoalPart, string(c.Goal))
	set(mirror.AcceptedPart, strings.Join(c.Accepted[:min(len(c.Accepted), maxAccepted)], ","))
	return client.AlterConfigs(ctx, cl, kmsg.ConfigResourceTypeBroker, "", changes...)
}

// Shows reports whether a description is from after the change, as far as it can tell.
func (c Change) Shows(m Mirror) bool {
	return (c.Goal == "" || c.Goal == m.Goal) && (c.Spec == nil || encoded(c.Spec) == encoded(&m.Spec)) &&
		(c.Source == nil || slices.Equal(c.Source.Seeds, m.Seeds)) &&
		!slices.ContainsFunc(m.Losses(), func(p status.Problem) bool { return slices.Contains(c.Accepted, p.Loss) })
}

// ParseStart reads the time of a mirror's first records, for mirror.Spec.
func ParseStart(text string, now time.Time) (int64, error) {
	switch text {
	case "", "beginning":
		return 0, nil
	case "end":
		return now.UnixMilli(), nil
	}
	start, err := timespan.ParseTime(text, now)
	return max(start.UnixMilli(), 0), err
}

func encoded[T any](value *T) string {
	if value == nil {
		return ""
	}
	text, _ := json.Marshal(value) // it has only strings and numbers
	return string(text)
}

// Losses returns the failures that the operator can accept.
func (m Mirror) Losses() []status.Problem {
	return slices.DeleteFunc(m.Failures(), func(p status.Problem) bool { return p.Loss == "" })
}

// Await looks at a mirror until done is true, and returns the last that it has seen. It passes over failed
// looks, since a broker may restart or not know the mirror yet. If ctx ends, the error is that of the last look,
// or else the context's.
func Await(ctx context.Context, cl *kgo.Client, name string, done func(Mirror) bool) (last Mirror, _ error) {
	var failed error
	for range polling.Loop(ctx) {
		m, err := Describe(ctx, cl, name)
		if ctx.Err() == nil {
			failed = err
		}
		if err != nil {
			continue
		}
		last = m
		if done(m) {
			return m, nil
		}
	}
	return last, errors.Join(failed, ctx.Err())
}

// Delete stops a mirror at once if it has not stopped, and returns when no broker has it. Its topics stay.
func Delete(ctx context.Context, cl *kgo.Client, name string) error {
	if err := (Change{Goal: mirror.Delete}).write(ctx, cl, name); err != nil {
		return err
	}
	return polling.Until(ctx, func() bool {
		_, err := Describe(ctx, cl, name)
		return errors.Is(err, ErrNotFound)
	})
}
