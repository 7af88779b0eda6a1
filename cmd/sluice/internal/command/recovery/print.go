package recovery

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"sluice/addon/recovery"
	"sluice/addon/recovery/plan"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/shell"
	"sluice/internal/units"
)

// Without --details, these limit what a plan shows. No topic's loss is left out, because the operator
// accepts it.
const shownEvents, shownCopies, shownNoteRunes = 10, 5, 500

// printer writes a run as text.
type printer struct {
	out     io.Writer
	details bool
	repeat  []string   // this command, without --apply and --accept-loss
	shown   *plan.Plan // the plan that was printed last
}

func (p *printer) planned(first *plan.Plan) {
	p.shown = first
	var losses, copies []string
	for _, loss := range first.Losses() {
		losses = append(losses, loss.Text)
	}
	for _, c := range first.BestCopies {
		copies = append(copies, c.Of+": "+c.Where)
	}
	events, notes := first.Events, first.Notes
	if !p.details {
		losses = first.LossSummary()
		events = units.FirstOf(events, shownEvents)
		notes = shortened(notes)
		if len(copies) > shownCopies {
			copies = []string{fmt.Sprintf("--details lists all %d", len(copies))}
		}
	}
	p.list("What would be lost:", losses)
	p.list("What has happened:", events)
	p.list("Best copies:", copies)
	p.steps(first.Steps)
	p.list("Notes:", notes)
}

// shortened cuts the long lists in notes after an item.
func shortened(notes []string) []string {
	notes = slices.Clone(notes)
	for i, note := range notes {
		start := fmt.Sprintf("%.*s", shownNoteRunes, note)
		if end := strings.LastIndex(start, ", "); start != note && end > 0 {
			notes[i] = start[:end] + ", and more that --details lists"
		}
	}
	return notes
}

func (p *printer) list(heading string, lines []string) {
	if len(lines) == 0 {
		return
	}
	fmt.Fprintln(p.out, heading)
	for _, line := range lines {
		fmt.Fprintln(p.out, "  -", output.Clean(line))
	}
	fmt.Fprintln(p.out)
}

func (p *printer) steps(steps []plan.Step) {
	if len(steps) == 0 {
		return
	}
	fmt.Fprintln(p.out, "Plan:")
	for i, s := range steps {
		actor := "--apply"
		switch {
		// The command has this machine's path to the config, and would act on this node if it ran here.
		case len(s.Command) > 0 && s.Node != nil:
			actor = fmt.Sprint("you, on node ", *s.Node)
		case len(s.Command) > 0 && s.Address != "":
			actor = "you, on " + output.Clean(s.Address)
		case s.Action.ByOperator():
			actor = "you"
		}
		fmt.Fprintf(p.out, "  %d. [%s] %s\n", i+1, actor, output.Clean(s.Text))
		if len(s.Command) > 0 {
			fmt.Fprintf(p.out, "       %s\n", shellLine(s.Command))
		}
	}
	fmt.Fprintln(p.out)
}

func (p *printer) began(s plan.Step) { fmt.Fprintf(p.out, "... %s\n", output.Clean(s.Text)) }

// ended prints what is left, and the next command.
func (p *printer) ended(o *recovery.Outcome) {
	if o.Plan != p.shown {
		fmt.Fprintln(p.out)
		p.planned(o.Plan)
	}
	if len(o.Done) == 0 && o.Status != recovery.Healthy {
		fmt.Fprint(p.out, "Nothing was changed. ")
	}
	apply := slices.Concat(p.repeat, []string{"--apply"})
	if len(o.Losses()) > 0 {
		apply = append(apply, "--accept-loss")
	}
	switch {
	case o.Status == recovery.Healthy && len(o.Done) > 0:
		fmt.Fprintln(p.out, "The cluster has recovered.")
	case o.Status == recovery.Healthy:
		fmt.Fprintln(p.out, "Nothing needs recovery.")
	case o.Status == recovery.Waiting:
		fmt.Fprintf(p.out, "The cluster has not finished yet. To wait for it, run:\n  %s\n", shellLine(apply))
	case o.Status == recovery.NeedsOperator && !hasOwnStep(o.Plan):
		fmt.Fprintln(p.out, "The next steps are yours.")
	// Each node that returns can make a loss unnecessary, so the consent is not the next thing to give.
	case slices.Contains([]plan.Action{plan.Run, plan.Report, plan.Start}, o.Steps[0].Action):
		fmt.Fprintf(p.out, "Take your first steps, and look again. Only if those nodes are gone for good, go on without them:\n  %s\n", shellLine(apply))
	case o.Steps[0].Action.ByOperator():
		fmt.Fprintf(p.out, "Take your first steps. Then carry out the plan:\n  %s\n", shellLine(apply))
	default:
		fmt.Fprintf(p.out, "To carry out the plan, run:\n  %s\n", shellLine(apply))
	}
}

func hasOwnStep(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Steps, func(s plan.Step) bool { return !s.Action.ByOperator() && s.Action != plan.Wait })
}

// shellLine quotes the arguments for a POSIX shell, so that a path or a URL stays one argument when the
// operator pastes the line.
func shellLine(arguments []string) string {
	quoted := make([]string, len(arguments))
	for i, a := range arguments {
		quoted[i] = shell.Quote(output.Clean(a))
	}
	return strings.Join(quoted, " ")
}
