package provision

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/queue"
	"sluice/addon/registry/schemas"
	"sluice/client"
	"sluice/client/access"
	"sluice/internal/auth/acl"
	"sluice/internal/progress"
)

// prefetched spares the plan of a large file a request for each entry. Only planning may use it: the
// steps change what it has read. A map is nil if the file has few such entries, or the request for
// all has failed. Each entry then asks for itself, and reports the failure.
type prefetched struct {
	topics, groups kmsg.Requestor
	queues         *queue.Client
	credentials    map[string][]access.Credential // by user
	quotas         map[string][]access.Quota      // by entity
	acls           map[string]aclSet              // by principal
	validations    validations
	// settings has the registry's scopes with a config or a mode, and latest the latest version of its subjects.
	settings map[string]bool
	latest   map[string]schemas.Stored
	levels   map[string]schemas.Compatibility // that a subject without settings inherits, by context
}

func (p *planner) prefetch(ctx context.Context) {
	ctx, cancel := progress.WithTimeout(ctx, p.Timeout)
	defer cancel()
	var topics, groups, queues []string
	created := slices.Clone(p.file.Topics)
	for _, t := range p.file.Topics {
		topics = append(topics, t.Name)
	}
	for _, g := range p.file.Groups {
		groups = append(groups, g.Name)
	}
	for _, q := range p.file.Queues {
		queues = append(queues, q.Name)
		if q.Topic == "" {
			created = append(created, ownTopic(q))
		}
		if q.Topic == "" || q.DeleteOnAck != nil {
			topics = append(topics, cmp.Or(q.Topic, q.Name))
		}
	}
	p.known = prefetched{topics: client.ReadAhead(p.Kafka, topics), groups: client.ReadAhead(p.Kafka, groups), queues: p.queues.Prefetch(ctx, queues)}
	p.known.validations = newValidations(created)
	if len(p.file.Schemas)+len(p.file.Registry) >= client.Many {
		p.known.settings, p.known.levels = p.Registry.ScopesWithSettings(ctx), map[string]schemas.Compatibility{}
	}
	if p.known.settings != nil {
		p.known.latest = p.Registry.LatestStored(ctx)
	}
	if len(p.file.Users) >= client.Many {
		credentials, err := access.ListCredentials(ctx, p.Kafka)
		p.known.credentials = groupBy(credentials, err, func(c access.Credential) string { return c.User })
	}
	if len(p.file.Quotas) >= client.Many {
		quotas, err := access.DescribeQuotas(ctx, p.Kafka, access.QuotaFilter{})
		p.known.quotas = groupBy(quotas, err, func(q access.Quota) string { return q.Entity.String() })
	}
	if p.file.ACLs != nil && len(p.file.ACLs)+len(p.file.Users) >= client.Many {
		if bindings, err := access.DescribeACLs(ctx, p.Kafka, acl.Everything()); err == nil {
			p.known.acls = map[string]aclSet{}
			for principal, own := range groupBy(bindings, nil, func(b acl.Binding) string { return b.Principal }) {
				p.known.acls[principal] = aclSet{}.with(own)
			}
		}
	}
}

// groupBy returns nil after an error.
func groupBy[T any](all []T, err error, key func(T) string) map[string][]T {
	if err != nil {
		return nil
	}
	grouped := map[string][]T{}
	for _, one := range all {
		grouped[key(one)] = append(grouped[key(one)], one)
	}
	return grouped
}

// configReader returns where the plan reads the configs of a kind of resource.
func (p *planner) configReader(k configKind) kmsg.Requestor {
	switch k {
	case topicKind:
		return p.known.topics
	case groupKind:
		return p.known.groups
	}
	return p.Kafka
}

func (p *planner) credentialsOf(ctx context.Context, user string) ([]access.Credential, error) {
	if p.known.credentials != nil {
		return p.known.credentials[user], nil
	}
	return access.ListCredentials(ctx, p.Kafka, user)
}

func (p *planner) quotasOf(ctx context.Context, entity access.Entity) ([]access.Quota, error) {
	if p.known.quotas != nil {
		return p.known.quotas[entity.String()], nil
	}
	return access.DescribeQuotas(ctx, p.Kafka, access.QuotaFilter{Entity: entity, Strict: true})
}

func (p *planner) aclsOf(ctx context.Context, principal string) (aclSet, error) {
	if p.known.acls != nil {
		return p.known.acls[principal], nil
	}
	filter := acl.Everything()
	filter.Principal = &principal
	bindings, err := access.DescribeACLs(ctx, p.Kafka, filter)
	return aclSet{}.with(bindings), err
}

// isPlain reports whether a subject is known to have versions, and no config or mode. For any other, the registry must
// be asked: it may be hidden from the user, or an alias.
func (p *planner) isPlain(subject string) bool {
	_, listed := p.known.latest[subject]
	return listed && !p.known.settings[subject]
}

func (p *planner) compatibilityOf(ctx context.Context, subject string) (schemas.Compatibility, error) {
	shared := p.known.settings != nil && !p.known.settings[subject]
	if level, known := p.known.levels[schemas.ContextOf(subject)]; known && shared {
		return level, nil
	}
	level, err := p.Registry.Compatibility(ctx, subject)
	if err == nil && shared && level.Inherited {
		p.known.levels[schemas.ContextOf(subject)] = level
	}
	return level, err
}

// latestOf is the registry's latest version of a subject.
func (p *planner) latestOf(ctx context.Context, subject string) (schemas.Version, error) {
	if !p.isPlain(subject) {
		return p.Registry.Version(ctx, subject, schemas.Latest)
	}
	v := p.known.latest[subject]
	return schemas.Version{
		Subject: subject, Version: v.Version, ID: v.ID,
		Definition: schemas.Definition{Type: v.Type, Text: v.Text, References: v.References, Metadata: v.Metadata, Rules: v.RuleSet},
	}, nil
}
