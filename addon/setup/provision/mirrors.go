package provision

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/addon/setup"
	"sluice/internal/shell"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

// mirror leaves an existing mirror's goal and start time alone: the first is the operator's, and the second may
// be relative. It does not wait for the source, so a broker starts while that is unreachable.
func (p *planner) mirror(ctx context.Context, m setup.Mirror) error {
	spec, err := m.Spec(time.Now())
	if err != nil {
		return err
	}
	existing, err := mirrors.Describe(ctx, p.Kafka, m.Name)
	if errors.Is(err, mirrors.ErrNotFound) {
		source, err := m.Source(p.Environ)
		p.add(m.Place, Step{Action: "create", Kind: "mirror", Name: m.Name, Detail: "from " + strings.Join(m.From, ",")}, func(ctx context.Context, _ *connection) error {
			return ignore(mirrors.Create(ctx, p.Kafka, m.Name, source, spec), mirrors.ErrExists)
		})
		return err
	}
	if err != nil {
		return err
	}
	if existing.Switch != nil {
		p.note(m.Place, "mirror %s has switched over, and copies nothing any more", m.Name)
		return nil
	}
	if err := p.checkUnselected(m, spec, existing); err != nil {
		return err
	}
	if err := p.checkReselected(ctx, m, spec, existing); err != nil {
		return err
	}
	spec.StartMs = existing.Spec.StartMs
	spec.Stage = existing.Spec.Stage // a file has none
	spec.LiftFences = existing.Spec.LiftFences
	if m.ExcludeGroups == nil { // otherwise the mirror would set back a group that a command has excluded
		spec.ExcludeGroups = existing.Spec.ExcludeGroups
	}
	if m.FollowPurges == "" { // otherwise the copies would delete records that a command has told them to keep
		spec.FollowPurges = existing.Spec.FollowPurges
	}
	change := mirrors.Change{Spec: &spec}
	var changed []string
	if !change.Shows(existing) {
		changed = append(changed, "what it copies")
	}
	moved := !slices.Equal(m.From, existing.Seeds) || definition.WithoutSecrets(m.Registry) != existing.Registry
	unverified := len(changed) == 0 && !moved
	if needed := moved || p.SetPasswords; needed || m.HasLogin() { // a cluster does not reveal a login
		switch source, err := m.Source(p.Environ); {
		case err == nil:
			change.Source = &source
			changed = append(changed, "its source and login")
		case needed:
			return err
		default: // a pipeline or an export may lack the secrets
			p.note(m.Place, "mirror %s keeps its login, because %v", m.Name, err)
		}
	}
	if len(changed) > 0 {
		step := Step{Action: "update", Kind: "mirror", Name: m.Name, Detail: strings.Join(changed, ", "), Unverified: unverified}
		p.add(m.Place, step, func(ctx context.Context, _ *connection) error {
			return mirrors.Alter(ctx, p.Kafka, existing, change)
		})
	}
	return nil
}

// checkUnselected refuses an entry that no longer matches a topic which the mirror copies. The mirror would go on
// with it, and only the operator can say whether to keep the copy.
func (p *planner) checkUnselected(m setup.Mirror, spec mirror.Spec, existing mirrors.Mirror) error {
	matches := spec.Matcher()
	var names []string
	for _, c := range existing.Partitions { // unlike Topics, they are known just after a change
		if c.Index == 0 && c.State != status.Stopped && existing.SwitchOf(c.Topic) == nil && !matches(c.Topic) {
			names = append(names, c.Topic)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return p.refuse(m.Place, "mirror %s keeps copying %s, which this entry leaves out; first run `sluice mirror stop %s --force --topics %s`, which keeps the records so far",
		m.Name, strings.Join(names, ", "), shell.Operand(m.Name), patternOf(names))
}

// checkReselected refuses an entry that adds a topic which has switched over. The mirror would not copy it, and only
// the operator can give up the records that it has taken since.
func (p *planner) checkReselected(ctx context.Context, m setup.Mirror, spec mirror.Spec, existing mirrors.Mirror) (err error) {
	if slices.Equal(spec.Topics, existing.Spec.Topics) && slices.Equal(spec.Exclude, existing.Spec.Exclude) {
		return nil
	}
	if !existing.Supervised && !p.Lenient { // its topics are unknown just after a change
		existing, err = mirrors.Await(ctx, p.Kafka, m.Name, func(m mirrors.Mirror) bool { return m.Supervised })
		if err != nil {
			return fmt.Errorf("no broker has told which topics of mirror %s have switched over: %w", m.Name, err)
		}
	}
	matches, matched := spec.Matcher(), existing.Spec.Matcher()
	var names []string
	for _, t := range existing.Topics {
		if t.Switch != nil && matches(t.Name) && !matched(t.Name) {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return p.refuse(m.Place, "mirror %s has stopped copying %s, which this entry adds; exclude that, or first run `sluice mirror rejoin %s --topics %s`",
		m.Name, strings.Join(names, ", "), shell.Operand(m.Name), patternOf(names))
}

// patternOf returns the operand of --topics that matches exactly these names.
func patternOf(names []string) string {
	var patterns []string
	for _, name := range names {
		patterns = append(patterns, regexp.QuoteMeta(name))
	}
	return shell.Operand(strings.Join(patterns, "|"))
}
