package provision

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/setup"
	"sluice/client/access"
	"sluice/internal/auth/scram"
)

var allMechanisms = setup.List{"SCRAM-SHA-256", "SCRAM-SHA-512"}

func (p *planner) user(ctx context.Context, u setup.User) error {
	existing, err := p.credentialsOf(ctx, u.Name)
	if err != nil {
		return err
	}
	wanted := u.Mechanisms
	if len(wanted) == 0 {
		wanted = allMechanisms
	}
	var pending []access.Credential
	var names []string
	for _, name := range wanted {
		credential := access.Credential{User: u.Name, Iterations: scram.MinIterations}
		credential.Mechanism, _ = access.Mechanism(name) // the file allows no other
		i := slices.IndexFunc(existing, func(c access.Credential) bool { return c.Mechanism == credential.Mechanism })
		if i >= 0 {
			credential = existing[i]
		}
		if i >= 0 && !p.SetPasswords && u.Iterations != 0 && u.Iterations != credential.Iterations {
			return fmt.Errorf("user %s keeps its %d iterations, unless --set-passwords sets its password again", u.Name, credential.Iterations)
		}
		credential.Iterations = cmp.Or(u.Iterations, credential.Iterations)
		if i < 0 || p.SetPasswords {
			pending, names = append(pending, credential), append(names, name)
		}
	}
	if len(pending) > 0 {
		if err := p.setPassword(ctx, u, pending, names, len(existing) > 0); err != nil {
			return err
		}
	}
	return p.otherMechanisms(ctx, u, slices.DeleteFunc(slices.Clone(existing), func(c access.Credential) bool { return slices.Contains(wanted, c.Mechanism.String()) }))
}

// otherMechanisms plans that a user can no longer log in by the mechanisms that its entry leaves out. That
// follows the new credentials, since a user without any loses its connections and tokens.
func (p *planner) otherMechanisms(ctx context.Context, u setup.User, others []access.Credential) error {
	for _, other := range others {
		if access.NodeLoginWarning(ctx, p.Kafka, u.Name) != "" {
			return p.refuse(u.Place, "user %s keeps %s, because the brokers log in to each other as that user", u.Name, other.Mechanism)
		}
		p.add(u.Place, Step{Action: "update", Kind: "user", Name: u.Name, Detail: "no login by " + other.Mechanism.String()}, func(ctx context.Context, c *connection) error {
			return ignore(access.DeleteCredential(ctx, c.kafka, u.Name, other.Mechanism), kerr.ResourceNotFound)
		})
	}
	return nil
}

func (p *planner) setPassword(ctx context.Context, u setup.User, pending []access.Credential, mechanisms []string, exists bool) error {
	password, err := u.Password(p.Environ)
	step := Step{Action: "create", Kind: "user", Name: u.Name}
	if exists {
		step.Action, step.Detail = "update", "the password for "+strings.Join(mechanisms, " and ")
		if warning := access.NodeLoginWarning(ctx, p.Kafka, u.Name); warning != "" {
			p.note(u.Place, "%s", warning)
		}
	}
	p.add(u.Place, step, func(ctx context.Context, c *connection) error {
		return access.SetPassword(ctx, c.kafka, pending, password)
	})
	return err
}

func (p *planner) quota(ctx context.Context, q setup.Quota) error {
	wanted := q.Entry()
	existing, err := p.quotasOf(ctx, wanted.Entity)
	for _, entry := range existing {
		maps.DeleteFunc(wanted.Quotas, func(key string, limit float64) bool { return entry.Quotas[key] == limit })
	}
	if err != nil || len(wanted.Quotas) == 0 {
		return err
	}
	limits := map[string]string{}
	for key, limit := range wanted.Quotas {
		limits[key] = strconv.FormatFloat(limit, 'f', -1, 64)
	}
	p.add(q.Place, Step{Action: "update", Kind: "quota", Name: wanted.Entity.String(), Detail: pairs(limits)},
		func(ctx context.Context, c *connection) error {
			return access.AlterQuotas(ctx, c.kafka, wanted.Entity, wanted.Quotas, nil)
		})
	return access.ValidateQuotas(ctx, p.Kafka, wanted.Entity, wanted.Quotas)
}
