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

func mechanismsOf(u setup.User) setup.List {
	if len(u.Mechanisms) == 0 {
		return allMechanisms
	}
	return u.Mechanisms
}

func (p *planner) user(ctx context.Context, u setup.User) error {
	existing, err := p.credentialsOf(ctx, u.Name)
	if err != nil {
		return err
	}
	var wanted []access.Credential
	complete := true // the cluster has each of them, with some password
	for _, name := range mechanismsOf(u) {
		credential := access.Credential{User: u.Name, Iterations: scram.MinIterations}
		credential.Mechanism, _ = access.Mechanism(name) // the file allows no other
		if i := slices.IndexFunc(existing, func(c access.Credential) bool { return c.Mechanism == credential.Mechanism }); i >= 0 {
			credential = existing[i]
		}
		credential.Iterations = cmp.Or(u.Iterations, credential.Iterations)
		wanted = append(wanted, credential)
		complete = complete && slices.Contains(existing, credential)
	}
	if err := p.password(ctx, u, wanted, len(existing) > 0, complete); err != nil {
		return err
	}
	return p.otherMechanisms(ctx, u, slices.DeleteFunc(slices.Clone(existing), func(c access.Credential) bool {
		return slices.Contains(mechanismsOf(u), c.Mechanism.String())
	}))
}

// otherMechanisms plans that a user can no longer log in by the mechanisms that its entry leaves out. That
// follows the new credentials, since a user without any loses its connections and tokens.
func (p *planner) otherMechanisms(ctx context.Context, u setup.User, others []access.Credential) error {
	for _, other := range others {
		if p.known.nodeLogins.Warning(ctx, p.Kafka, u.Name) != "" {
			return p.refuse(u.Place, "user %s keeps %s, because the brokers log in to each other as that user", u.Name, other.Mechanism)
		}
		p.add(u.Place, Step{Action: "update", Kind: "user", Name: u.Name, Detail: "no login by " + other.Mechanism.String()}, func(ctx context.Context, c *connection) error {
			return ignore(access.DeleteCredential(ctx, c.kafka, u.Name, other.Mechanism), kerr.ResourceNotFound)
		})
	}
	return nil
}

// password sets all of a user's credentials or none, so that no old password is left.
func (p *planner) password(ctx context.Context, u setup.User, wanted []access.Credential, exists, complete bool) error {
	password, unreadable := u.Password(p.Environ)
	tested := cmp.Or(p.passwords[u.Name], new(verdict))
	switch {
	case unreadable != nil && complete && !p.SetPasswords: // a pipeline or an export may lack the secrets
		p.note(u.Place, "user %s keeps its password, because %v", u.Name, unreadable)
		return nil
	case unreadable != nil:
		return unreadable
	case complete && tested.matches:
		return nil
	}
	step := Step{Action: "create", Kind: "user", Name: u.Name}
	if exists {
		step.Action, step.Detail = "update", "the password for "+strings.Join(mechanismsOf(u), " and ")
		step.Unverified = complete && tested.err != nil
		switch warning := p.known.nodeLogins.Warning(ctx, p.Kafka, u.Name); {
		case warning == "":
		case p.SetPasswords || tested.matches:
			p.note(u.Place, "%s", warning)
		case step.Unverified:
			p.note(u.Place, "user %s keeps its password, which no login could test, because the brokers log in to each other as that user", u.Name)
			return nil
		default:
			return p.refuse(u.Place, "user %s keeps its password, unless you add --set-passwords: %s", u.Name, warning)
		}
	}
	if step.Unverified {
		step.Detail += fmt.Sprintf(", which no login could test (%v)", tested.err)
	}
	p.add(u.Place, step, func(ctx context.Context, c *connection) error {
		return access.SetPassword(ctx, c.kafka, wanted, password)
	})
	return nil
}

func (p *planner) quota(ctx context.Context, q setup.Quota) error {
	wanted := q.Entry()
	existing, err := p.quotasOf(ctx, wanted.Entity)
	var removed []string
	for _, entry := range existing {
		removed = slices.DeleteFunc(q.Unset(), func(key string) bool { return entry.Quotas[key] == 0 })
		maps.DeleteFunc(wanted.Quotas, func(key string, limit float64) bool { return entry.Quotas[key] == limit })
	}
	if err != nil || len(wanted.Quotas)+len(removed) == 0 {
		return err
	}
	limits := map[string]string{}
	for _, key := range removed {
		limits[key] = unset
	}
	for key, limit := range wanted.Quotas {
		limits[key] = strconv.FormatFloat(limit, 'f', -1, 64)
	}
	p.add(q.Place, Step{Action: "update", Kind: "quota", Name: wanted.Entity.String(), Detail: pairs(limits)},
		func(ctx context.Context, c *connection) error {
			return access.AlterQuotas(ctx, c.kafka, wanted.Entity, wanted.Quotas, removed)
		})
	if len(wanted.Quotas) == 0 {
		return nil
	}
	return access.ValidateQuotas(ctx, p.Kafka, wanted.Entity, wanted.Quotas)
}
