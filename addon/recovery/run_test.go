package recovery

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"sluice/addon/recovery/plan"
)

// script returns its plans in turn, and then the last one for ever.
type script struct {
	plans [][]plan.Step
	done  []string
	err   error // of Do
}

func (s *script) Plan(context.Context) (*plan.Plan, error) {
	p := &plan.Plan{Steps: s.plans[0]}
	if len(s.plans) > 1 {
		s.plans = s.plans[1:]
	}
	return p, nil
}

func (s *script) Do(_ context.Context, step plan.Step) error {
	s.done = append(s.done, step.Text)
	return s.err
}

func TestRun(t *testing.T) {
	step := func(text string, losses ...string) plan.Step {
		s := plan.Step{Action: plan.Elect, Text: text}
		for _, of := range losses {
			s.Losses = append(s.Losses, plan.Loss{Of: of, Text: text})
		}
		return s
	}
	safe, lossy, wait := step("safe"), step("lossy", "a-0"), plan.Step{Action: plan.Wait}
	apply, accept := Options{Apply: true, MaxWait: time.Minute}, Options{Apply: true, AcceptLoss: true}
	for name, c := range map[string]struct {
		options Options
		plans   [][]plan.Step
		err     error
		want    string
	}{
		"a look changes nothing":             {Options{}, [][]plan.Step{{safe}}, nil, "needs-apply [] <nil>"},
		"a look does not wait":               {Options{MaxWait: time.Minute}, [][]plan.Step{{wait}, {}}, nil, "waiting [] <nil>"},
		"a loss needs consent":               {apply, [][]plan.Step{{safe, lossy}, {lossy}}, nil, "needs-consent [safe] <nil>"},
		"consent covers what was named":      {accept, [][]plan.Step{{safe, lossy}, {step("reworded", "a-0")}, {}}, nil, "healthy [safe reworded] <nil>"},
		"consent does not cover a later one": {accept, [][]plan.Step{{lossy}, {step("new", "b-0")}}, nil, "needs-consent [lossy] <nil>"},
		"a stop comes first":                 {accept, [][]plan.Step{{{Action: plan.Stop}, safe}}, nil, "needs-operator [] <nil>"},
		"a start ends the run":               {apply, [][]plan.Step{{safe, {Action: plan.Start}}, {lossy}}, nil, "needs-operator [safe] <nil>"},
		"a wait ends with its cause":         {apply, [][]plan.Step{{wait}, {wait}, {}}, nil, "healthy [] <nil>"},
		"or after its time":                  {apply, [][]plan.Step{{wait}}, nil, "waiting [] <nil>"},
		"a step without effect":              {apply, [][]plan.Step{{safe}}, nil, "needs-apply [safe safe safe] safe: the step is still needed after 3 attempts"},
		"a failure ends the run":             {apply, [][]plan.Step{{safe}, {}}, errors.New("refused"), "needs-apply [safe] safe: refused"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				subject := &script{plans: c.plans, err: c.err}
				outcome, err := Run(t.Context(), InOrder(&script{plans: [][]plan.Step{{}}}, subject), c.options)
				if got := fmt.Sprintf("%s %v %v", outcome.Status, subject.done, err); got != c.want {
					t.Errorf("got %s, want %s", got, c.want)
				}
			})
		})
	}
}
