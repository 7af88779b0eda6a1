package provision

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/internal/addon/setup"
	"sluice/internal/auth/acl"
	"sluice/internal/auth/scram"
	"sluice/internal/client/access"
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
		credential.Iterations = cmp.Or(u.Iterations, credential.Iterations)
		if i < 0 || p.SetPasswords {
			pending, names = append(pending, credential), append(names, name)
		}
	}
	if len(pending) == 0 {
		return nil
	}
	password, err := u.Password(p.Environ)
	step := Step{Action: "create", Kind: "user", Name: u.Name}
	if len(existing) > 0 {
		step.Action, step.Detail = "update", "the password for "+strings.Join(names, " and ")
		if warning := access.NodeLoginWarning(ctx, p.Kafka, u.Name); warning != "" {
			p.note(u.Place, "%s", warning)
		}
	}
	p.add(u.Place, step, func(ctx context.Context) error {
		for _, credential := range pending {
			if err := access.SetCredential(ctx, p.Kafka, credential, password); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

func (p *planner) acl(ctx context.Context, a setup.ACL) error {
	principal := a.Bindings[0].Principal
	existing, err := p.aclsOf(ctx, principal)
	if err != nil {
		return err
	}
	missing := slices.DeleteFunc(slices.Clone(a.Bindings), func(b acl.Binding) bool { return existing[b] })
	if len(missing) == 0 {
		return nil
	}
	var rights []string
	for _, b := range missing {
		rights = append(rights, b.Permission.String()+" "+b.Operation.On(b.Type, b.Name).String())
	}
	p.add(a.Place, Step{Action: "create", Kind: "acl", Name: principal, Detail: strings.Join(slices.Compact(rights), ", ")}, func(ctx context.Context) error {
		_, err := access.CreateACLs(ctx, p.Kafka, missing)
		return err
	})
	return nil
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
		func(ctx context.Context) error {
			return access.AlterQuotas(ctx, p.Kafka, wanted.Entity, wanted.Quotas, nil)
		})
	return access.ValidateQuotas(ctx, p.Kafka, wanted.Entity, wanted.Quotas)
}
