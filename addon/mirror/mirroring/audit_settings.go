package mirroring

// The audit of configs, queue settings, ACLs and schemas, and of what the login cannot see.

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/client/access"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/idepoch"
	"sluice/protocol/ext/owntopic"
	"sluice/replication/metadata"
)

// probeName is a topic and a group that no cluster has. Only a login that may describe all of them learns so.
const probeName = "sluice-mirror-probe"

func (p *pass) auditSettings(ctx context.Context) []status.Finding {
	found := p.auditVisibility(ctx)
	if p.stored.Switch != nil { // the settings here are the operator's now
		return found
	}
	topics := slices.DeleteFunc(namesOf(p.copying()), func(name string) bool { return !p.scope.Has(name) })
	return slices.Concat(found, p.auditAccounts(ctx), p.auditTopicConfigs(ctx, topics), p.auditQueueSettings(ctx, topics),
		p.auditACLs(ctx), p.auditSchemas(ctx), p.auditLeftovers(ctx))
}

func (p *pass) auditTopicConfigs(ctx context.Context, topics []string) (found []status.Finding) {
	theirs := p.sourceTopicConfigs(ctx, topics, func(c kmsg.DescribeConfigsResponseResourceConfig) bool {
		isDefault := c.Source == kmsg.ConfigSourceDefaultConfig
		isOverride := c.Source == kmsg.ConfigSourceDynamicTopicConfig && !plan.Transient(c.Name)
		return isOverride || plan.Copied(c.Name, isDefault) || plan.Validates(c.Name) && !isDefault
	})
	ours := describeConfigs(ctx, p.local, kmsg.ConfigResourceTypeTopic, topics, anyConfig)
	for _, name := range topics {
		subject := "topic " + name
		switch {
		case hidesConfigs(theirs[name].err):
			found = append(found, status.Hidden.Found(subject, "has configs that the source does not show: %v", theirs[name].err))
		case theirs[name].err != nil || ours[name].err != nil:
			found = append(found, uncompared(subject, errors.Join(atSource(theirs[name].err), ours[name].err)))
		default:
			set, local := p.o.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: name}), map[string]string{}
			for key, value := range ours[name].configs {
				if _, there := theirs[name].configs[key]; there || set[key] != "" && plan.Copied(key, false) {
					local[key] = value
				}
			}
			found = append(found, plan.ConfigFindings(subject, theirs[name].configs, local)...)
		}
	}
	return found
}

func (p *pass) auditQueueSettings(ctx context.Context, topics []string) (found []status.Finding) {
	there, _ := readGroups(ctx, p.source)                 // auditData reports a failure
	unstarted, _ := p.unstartedQueues(ctx, there, topics) // copyGroups reports a failure
	var names []string
	for _, g := range unstarted {
		names = append(names, g.Name)
	}
	for _, g := range there.sorted() {
		if g.Share && !p.excludes(g.Name) && len(within(there.positions[g], sortedSet(topics))) > 0 {
			names = append(names, g.Name)
		}
	}
	theirs := p.sourceConfigs(ctx, kmsg.ConfigResourceTypeGroupConfig, names)
	ours := describeConfigs(ctx, p.local, kmsg.ConfigResourceTypeGroupConfig, names, isGroupConfig)
	for _, name := range names {
		subject := "group " + name
		switch {
		case hidesConfigs(theirs[name].err):
			found = append(found, status.Hidden.Found(subject, "has queue settings that the source does not show: %v", theirs[name].err))
		case theirs[name].err != nil || ours[name].err != nil:
			found = append(found, uncompared(subject, errors.Join(atSource(theirs[name].err), ours[name].err)))
		default:
			found = append(found, plan.ConfigFindings(subject, theirs[name].configs, ours[name].configs)...)
		}
		if letters := ours[name].configs["errors.deadletterqueue.topic.name"]; letters != "" && !p.writableAfterStop(letters) {
			found = append(found, status.Different.Found(subject, "needs its dead-letter topic %s, which is absent or stays read-only here", letters))
		}
	}
	return found
}

func (p *pass) writableAfterStop(topic string) bool {
	t, exists := p.image.Topic(topic)
	if !exists {
		return false
	}
	owner := markOf(p.image, t).Mirror
	return owner == "" || owner == p.name && p.scope.Has(topic)
}

func (p *pass) auditACLs(ctx context.Context) []status.Finding {
	if !p.definition.Spec.ACLs {
		theirs, err := access.DescribeACLs(ctx, p.source, acl.Everything())
		if errors.Is(err, kerr.SecurityDisabled) || err == nil && len(theirs) == 0 {
			return nil
		}
		return []status.Finding{status.LeftOut.Found("ACLs", "are copied only with --acls")}
	}
	planned, _, err := p.planACLs(ctx)
	switch {
	case errors.Is(err, errNoAuthorizer):
		return nil
	case err != nil:
		return []status.Finding{uncompared("ACLs", err)}
	}
	p.auditedACLs = planned
	return planned.Findings()
}

// auditVisibility asks by name for what the source would leave out of its lists without an error.
func (p *pass) auditVisibility(ctx context.Context) (found []status.Finding) {
	names := []string{probeName}
	for _, pattern := range p.definition.Spec.Topics {
		for part := range strings.SplitSeq(pattern, "|") {
			if name := strings.ReplaceAll(part, `\.`, "."); topicName().MatchString(name) && p.view.topics[name] == nil && p.scope.Has(name) {
				names = append(names, name)
			}
		}
	}
	named, err := describeSource(ctx, p.source, names)
	if err != nil {
		return []status.Finding{uncompared(status.SourceSubject, atSource(err))}
	}
	for _, name := range names {
		switch t := named.topics[name]; {
		case t == nil || t.ErrorCode != kerr.TopicAuthorizationFailed.Code:
		case name == probeName:
			found = append(found, status.Hidden.Found("topics", "that the mirror's login may not describe are neither copied nor listed here"))
		default:
			found = append(found, status.Hidden.Found("topic "+name, "is named in the patterns, and the source does not say whether it exists"))
		}
	}
	probe, groups := plan.Group{Name: probeName}, newClusterGroups()
	_ = groups.read(ctx, p.source, []plan.Group{probe}) // auditData reports a failure
	if groups.denied[probe] {
		found = append(found, status.Hidden.Found("groups", "that the mirror's login may not describe are neither copied nor listed here"))
	}
	return found
}

var topicName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`) })

func (p *pass) auditSchemas(ctx context.Context) (found []status.Finding) {
	if p.definition.Source.Registry == nil {
		return p.auditTakenSchemaIDs(ctx)
	}
	if err := p.requireRegistry(); err != nil {
		return []status.Finding{uncompared("schemas", err)}
	}
	theirs, err := p.o.sourceSchemas(ctx, p.definition.Source)
	if err != nil {
		return []status.Finding{uncompared("schemas", err)}
	}
	for _, subject := range theirs.Unreadable {
		found = append(found, status.Hidden.Found("subject "+subject, "is hidden from the mirror's user by the source's registry"))
	}
	difference, unknown := p.registry.Compare(ctx, theirs.Versions)
	ours, unread := p.registry.Contents(ctx)
	if err := cmp.Or(orConflict(difference.Conflict), unknown, unread); err != nil {
		found = append(found, uncompared("schemas", err))
	}
	for _, v := range difference.Lacking {
		found = append(found, status.Missing.Found("subject "+v.Subject, "lacks the schema with ID %d here, or its deletion", v.ID))
	}
	for _, v := range difference.OtherRules {
		found = append(found, status.Missing.Found("subject "+v.Subject, "lacks the source's rules in version %d here, and so has another GUID: "+
			"pause the mirror, delete each version with ID %d here permanently, and resume", v.Version, v.ID).Losing(v.Version, v.ID))
	}
	found = append(found, status.LeftOut.Found("registry configs", "such as compatibility levels, default and override rules, and aliases are copied only by `sluice export`"))
	return append(found, schemasOnlyHere(ours, theirs)...)
}

// auditTakenSchemaIDs is for a mirror that copies no schemas. It cannot skip the IDs that the registry here
// had issued before it.
func (p *pass) auditTakenSchemaIDs(ctx context.Context) []status.Finding {
	if theirs := p.view.topics[owntopic.Schemas]; theirs == nil || theirs.ErrorCode != 0 || p.registry == nil {
		return nil
	}
	ours, err := p.registry.Contents(ctx)
	if err != nil {
		return []status.Finding{uncompared("schemas", err)}
	}
	i := slices.IndexFunc(ours.Versions, func(v schemas.Stored) bool { return idepoch.IsBeforeSkip(v.ID) })
	if i < 0 {
		return nil
	}
	return []status.Finding{status.Missing.Found("schemas", "of the source are not copied, and IDs such as %d are taken here, so a copied record may decode "+
		"with another schema: add --from-schema-registry with `sluice mirror alter`", ours.Versions[i].ID).Losing("taken")}
}

// schemasOnlyHere lists each version before its references, in the order in which they can be deleted.
func schemasOnlyHere(ours, theirs schemas.Contents) (found []status.Finding) {
	ids := map[string]int32{}
	for _, v := range theirs.Versions {
		ids[v.String()] = v.ID
	}
	for _, v := range slices.Backward(ours.Versions) {
		if ids[v.String()] != v.ID && !slices.Contains(theirs.Unreadable, v.Subject) {
			found = append(found, plan.SchemaOnlyHere(v.Subject, v.Version))
		}
	}
	return plan.FewOf("schemas", found)
}
