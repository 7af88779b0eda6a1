package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/client/access"
	"sluice/internal/auth/acl"
	"sluice/internal/auth/scram"
)

// An export fills one file.
type export struct {
	Cluster
	*setup.File
	omitted []error // what the cluster has and the file lacks
}

func (e *export) omit(format string, args ...any) {
	e.omitted = append(e.omitted, fmt.Errorf(format, args...))
}

// A gap is an omission that makes an export partial, unlike one of what no export has.
type gap struct {
	error
	name string // of the topic, queue or subject, or else ""
}

func (e *export) lack(name, format string, args ...any) {
	e.omitted = append(e.omitted, gap{fmt.Errorf(format, args...), name})
}

// CountGaps returns how many omissions make an export partial. patterns are those of ExportTopics, or none.
func CountGaps(omitted []error, patterns []string) (count int) {
	for _, err := range omitted {
		g, isGap := errors.AsType[gap](err)
		selects := func(pattern string) bool {
			return slices.ContainsFunc([]string{pattern, schemas.Key.Subject(pattern), schemas.Value.Subject(pattern)}, func(pattern string) bool {
				matches, _ := path.Match(pattern, g.name) // a malformed pattern matches nothing
				return matches
			})
		}
		if isGap && (len(patterns) == 0 || slices.ContainsFunc(patterns, selects)) {
			count++
		}
	}
	return count
}

// Export describes the cluster without its registry; see ExportRegistry. A file never has records,
// offsets, passwords, delegation tokens or static configs. omitted names whatever else it lacks, such as
// a section that the user may not read.
func (c Cluster) Export(ctx context.Context) (f *setup.File, omitted []error, _ error) {
	e := &export{Cluster: c, File: &setup.File{}}
	for _, section := range []func(context.Context) error{e.topics, e.users, e.acls, e.quotas, e.brokers, e.groups, e.clientMetrics} {
		switch err := section(ctx); {
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			e.lack("", "a section is left out: %w", err)
		case err != nil:
			return nil, nil, err
		}
	}
	return e.File, e.omitted, nil
}

var notInVariable = regexp.MustCompile(`[^A-Z0-9]+`)

func (e *export) users(ctx context.Context) error {
	var credentials []access.Credential
	err := e.retry(ctx, func(ctx context.Context) (err error) {
		credentials, err = access.ListCredentials(ctx, e.Kafka)
		return err
	})
	uses := map[string]int{}
	for i, credential := range credentials {
		if err := access.CheckName(access.UserName, credential.User); err != nil {
			e.lack("", "a %s credential is left out, because a set-up file would take it for a mistake: %w", credential.Mechanism, err)
			continue
		}
		if i == 0 || credentials[i-1].User != credential.User {
			variable := "PASSWORD_" + notInVariable.ReplaceAllString(strings.ToUpper(credential.User), "_")
			uses[variable]++
			if n := uses[variable]; n > 1 { // no name gives two underscores and a number after its beginning
				variable = fmt.Sprint(variable, "__", n)
			}
			e.Users = append(e.Users, setup.User{Name: credential.User, PasswordEnv: variable})
		} else if credentials[i-1].Iterations != credential.Iterations {
			e.omit("the mechanisms of user %s differ in their iterations, and both get the higher number", credential.User)
		}
		u := &e.Users[len(e.Users)-1]
		u.Mechanisms = append(u.Mechanisms, credential.Mechanism.String())
		if len(u.Mechanisms) == len(allMechanisms) {
			u.Mechanisms = nil
		}
		if credential.Iterations > scram.MinIterations {
			u.Iterations = max(u.Iterations, credential.Iterations)
		}
	}
	return err
}

// acls makes one entry of the bindings that differ only in their operation.
func (e *export) acls(ctx context.Context) error {
	var bindings []acl.Binding
	err := e.retry(ctx, func(ctx context.Context) (err error) {
		bindings, err = access.DescribeACLs(ctx, e.Kafka, acl.Everything())
		return ignore(err, kerr.SecurityDisabled)
	})
	entries := map[acl.Binding]int{}
	for _, b := range bindings {
		entry := aclOf(b)
		// Without one of its ACLs, a file can allow more than the cluster does. So an entry that `apply` takes for
		// a mistake stays, and stops it. Only one that would stand for another ACL cannot.
		if declared, valid := entry.Declared(); valid && !slices.Equal(declared, []acl.Binding{b}) {
			if b.Permission == acl.Deny {
				return fmt.Errorf("a set-up file cannot state the ACL %s, and would allow more without it; replace it with `sluice acl deny`, and delete it", b)
			}
			e.lack("", "an ACL is left out, because a set-up file cannot state it: %s", b)
			continue
		}
		b.Operation = acl.AnyOperation
		if i, known := entries[b]; known {
			e.ACLs[i].Allow = append(e.ACLs[i].Allow, entry.Allow...)
			e.ACLs[i].Deny = append(e.ACLs[i].Deny, entry.Deny...)
			continue
		}
		entries[b] = len(e.ACLs)
		e.ACLs = append(e.ACLs, entry)
	}
	return err
}

func aclOf(b acl.Binding) setup.ACL {
	entry := setup.ACL{User: b.Principal, Prefixed: b.Pattern == acl.Prefixed, Cluster: b.Type == acl.Cluster}
	if name, isUser := strings.CutPrefix(b.Principal, "User:"); isUser && !strings.Contains(name, ":") {
		entry.User = name
	}
	if names := entry.Names()[b.Type]; names != nil {
		*names = setup.List{b.Name}
	}
	if b.Host != acl.Wildcard {
		entry.Hosts = setup.List{b.Host}
	}
	if operation := (setup.List{strings.ToLower(b.Operation.String())}); b.Permission == acl.Deny {
		entry.Deny = operation
	} else {
		entry.Allow = operation
	}
	return entry
}

func (e *export) quotas(ctx context.Context) error {
	var entries []access.Quota
	err := e.retry(ctx, func(ctx context.Context) (err error) {
		entries, err = access.DescribeQuotas(ctx, e.Kafka, access.QuotaFilter{})
		return err
	})
	for _, entry := range entries {
		var q setup.Quota
		for entityType, field := range q.Names() {
			if name, has := entry.Entity[entityType]; has {
				*field = *cmp.Or(name, new(setup.DefaultEntity))
			}
		}
		for key, field := range q.Limits() {
			if limit := entry.Quotas[key]; !math.IsNaN(limit) {
				*field = setup.Limit(min(limit, math.MaxFloat64))
			}
		}
		declared := q.Entry()
		if declared.Entity.String() != entry.Entity.String() || entry.Entity.Check() != nil {
			declared.Quotas = nil
		}
		for _, key := range slices.Sorted(maps.Keys(entry.Quotas)) {
			if _, has := declared.Quotas[key]; !has {
				e.lack("", "the quota %s of %s is left out, because a set-up file cannot state it", key, entry.Entity)
			}
		}
		if len(declared.Quotas) > 0 {
			e.Quotas = append(e.Quotas, q)
		}
	}
	return err
}
