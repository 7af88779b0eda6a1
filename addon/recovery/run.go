// Package recovery is `sluice recover`: it looks at a cluster, has package plan decide, and carries out the
// steps. The command line and the console share it.
//
// Invariant: Run carries out a step with a loss only if the operator has accepted losses, and the first plan
// of the same run has named that loss.
//
// A Subject is not safe for concurrent use.
package recovery

import (
	"context"
	"fmt"
	"slices"
	"time"

	"sluice/addon/recovery/plan"
	"sluice/internal/clock"
	"sluice/internal/retry"
)

// A Subject is a node or a cluster that may need recovery.
type Subject interface {
	// Plan looks at the subject, and changes nothing.
	Plan(ctx context.Context) (*plan.Plan, error)
	// Do carries out a step of the last plan.
	Do(ctx context.Context, step plan.Step) error
}

// InOrder returns a subject whose plan is the first of the subjects' plans that has a step.
func InOrder(subjects ...Subject) Subject { return &sequence{subjects: subjects} }

type sequence struct {
	subjects []Subject
	current  Subject // the one that has made the last plan
}

func (s *sequence) Plan(ctx context.Context) (p *plan.Plan, err error) {
	for _, s.current = range s.subjects {
		p, err = s.current.Plan(ctx)
		if err != nil || len(p.Steps) > 0 {
			break
		}
	}
	return p, err
}

func (s *sequence) Do(ctx context.Context, step plan.Step) error { return s.current.Do(ctx, step) }

// Options say how far Run may go.
type Options struct {
	Apply, AcceptLoss bool
	// MaxWait limits the time for which Run waits for the cluster between two steps.
	MaxWait time.Duration
	// Planned gets the first plan before any step, and Began each step. Both may be nil.
	Planned func(*plan.Plan)
	Began   func(plan.Step)
}

// Outcome is the result of Run.
type Outcome struct {
	*plan.Plan             // what is left to do
	Status     Status      `json:"status"`
	Done       []plan.Step `json:"done"`
}

// Status says why a run has ended.
type Status string

// The values of Status.
const (
	Healthy       Status = "healthy"        // nothing needs recovery
	NeedsApply    Status = "needs-apply"    // the command can take the next step
	NeedsConsent  Status = "needs-consent"  // the next step has a loss that has not been accepted
	NeedsOperator Status = "needs-operator" // the command can take none of the steps now
	Waiting       Status = "waiting"        // the cluster has yet to finish something by itself
)

// maxRepeats is how often Run carries out a step that a later plan still has.
const maxRepeats = 3

var (
	// settling lets the effect of a step reach the broker that the next look asks.
	settling = retry.Policy{First: 250 * time.Millisecond, Max: 2 * time.Second}
	// waiting slows down, because each look lists the bucket.
	waiting = retry.Policy{First: 500 * time.Millisecond, Max: 15 * time.Second}
)

// Run plans and, with o.Apply, carries out steps until only the operator can go on. After an error, the
// outcome has the steps that were done, unless even the first look has failed.
func Run(ctx context.Context, subject Subject, o Options) (*Outcome, error) {
	first, err := subject.Plan(ctx)
	if err != nil {
		return nil, err
	}
	r := run{Options: o, outcome: &Outcome{Plan: first, Done: []plan.Step{}}, clock: clock.System(), attempts: map[string]int{}}
	if o.AcceptLoss {
		r.accepted = first.Losses()
	}
	if o.Planned != nil {
		o.Planned(first)
	}
	for {
		step, proceeds := r.next()
		if !proceeds {
			return r.outcome, nil
		}
		if err := r.do(ctx, subject, step); err != nil {
			return r.outcome, fmt.Errorf("%s: %w", step.Text, err)
		}
		if rest, awaitsStart := r.outcome.After(step); awaitsStart {
			r.outcome.Plan = rest
			continue
		}
		again, err := subject.Plan(ctx)
		if err != nil {
			return r.outcome, err
		}
		r.outcome.Plan = again
	}
}

type run struct {
	Options
	clock    clock.Clock
	outcome  *Outcome
	accepted []plan.Loss    // empty without consent
	attempts map[string]int // by the text of a step
	// waits counts the looks since the last step that was no wait, and waited is the time of their pauses.
	waits  int
	waited time.Duration
}

// next sets the outcome's status, and returns the step if the run may take it.
func (r *run) next() (step plan.Step, proceeds bool) {
	step, exists := r.outcome.Next()
	switch {
	case len(r.outcome.Steps) == 0:
		r.outcome.Status = Healthy
	case !exists:
		r.outcome.Status = NeedsOperator
	case step.Action == plan.Wait:
		r.outcome.Status = Waiting
		return step, r.Apply && r.waited < r.MaxWait
	case slices.ContainsFunc(step.Losses, r.unaccepted):
		r.outcome.Status = NeedsConsent
	default:
		r.outcome.Status = NeedsApply
		return step, r.Apply
	}
	return step, false
}

func (r *run) unaccepted(loss plan.Loss) bool {
	return !slices.ContainsFunc(r.accepted, func(named plan.Loss) bool { return named.Of == loss.Of })
}

func (r *run) do(ctx context.Context, subject Subject, step plan.Step) error {
	if step.Action == plan.Wait {
		return r.wait(ctx, step)
	}
	r.waits = 0
	r.waited = 0
	r.attempts[step.Text]++
	attempt := r.attempts[step.Text]
	// Without a limit, a step that has no effect would be repeated for ever.
	if attempt > maxRepeats {
		return fmt.Errorf("the step is still needed after %d attempts", maxRepeats)
	}
	if attempt == 1 && r.Began != nil {
		r.Began(step)
	}
	if err := subject.Do(ctx, step); err != nil {
		return err
	}
	if attempt == 1 {
		r.outcome.Done = append(r.outcome.Done, step)
	}
	return clock.Sleep(ctx, r.clock, settling.Pause(attempt))
}

func (r *run) wait(ctx context.Context, step plan.Step) error {
	if r.waits == 0 && r.Began != nil {
		r.Began(step)
	}
	r.waits++
	pause := waiting.Pause(r.waits)
	r.waited += pause
	return clock.Sleep(ctx, r.clock, pause)
}
