package provision

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/client"
	"sluice/client/access"
	"sluice/client/queue"
	"sluice/internal/auth/acl"
	"sluice/internal/progress"
)

// batches spares the plan of a large file a request for each entry; see client.Lookup. Only planning may use
// it: the steps change what it has read. A map is nil if the file has few such entries.
type batches struct {
	topics                     *client.Reader[kmsg.MetadataResponseTopic]
	topicConfigs, groupConfigs *client.Reader[client.Configs]
	queues                     *queue.Client
	credentials                client.Results[[]access.Credential] // by user
	quotas                     client.Results[[]access.Quota]      // by entity
	acls                       client.Results[aclSet]              // by principal
	validations                validations
	nodeLogins                 access.NodeLogins
	// settings has the registry's scopes with a config or a mode, and latest the latest version of its subjects.
	settings map[string]bool
	latest   map[string]schemas.Stored
	levels   map[string]schemas.Compatibility // that a subject without settings inherits, by context
}

func (p *planner) readBatches(ctx context.Context) {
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
	p.known = batches{
		topics: topicReader(p.Kafka, topics...), topicConfigs: topicKind.reader(p.Kafka, topics...), groupConfigs: groupKind.reader(p.Kafka, groups...),
		queues: p.queues.Prefetch(ctx, queues), validations: newValidations(created),
	}
	if len(p.file.Schemas)+len(p.file.Registry) >= client.Many {
		p.known.settings, p.known.levels = p.Registry.ScopesWithSettings(ctx), map[string]schemas.Compatibility{}
	}
	if p.known.settings != nil {
		p.known.latest = p.Registry.LatestStored(ctx)
	}
	if len(p.file.Users) >= client.Many {
		p.known.credentials = p.readCredentials(ctx, namesOf(p.file.Users, func(u setup.User) string { return u.Name }))
	}
	if len(p.file.Quotas) >= client.Many {
		entities := namesOf(p.file.Quotas, func(q setup.Quota) string { return q.Entry().Entity.String() })
		p.known.quotas = p.readQuotas(access.QuotaFilter{})(ctx, entities)
	}
	if principals := principalsOf(p.file); len(principals) > 0 && len(p.file.ACLs)+len(p.file.Users) >= client.Many {
		p.known.acls = p.readACLs(ctx, namesOf(principals, func(n namedPrincipal) string { return n.principal }))
	}
}

func namesOf[E any](entries []E, nameOf func(E) string) (names []string) {
	for _, e := range entries {
		names = append(names, nameOf(e))
	}
	return names
}

// grouped gives each name its part of a list, and the error of the request for that list.
func grouped[T any](names []string, all []T, err error, nameOf func(T) string) client.Results[[]T] {
	parts := map[string][]T{}
	for _, one := range all {
		parts[nameOf(one)] = append(parts[nameOf(one)], one)
	}
	return client.ResultsOf(names, func(name string) ([]T, error) { return parts[name], err })
}

// topicReader serves describeTopic for any name, and in batches for these.
func topicReader(to kmsg.Requestor, names ...string) *client.Reader[kmsg.MetadataResponseTopic] {
	return client.NewReader(client.ReadTopics(to), client.NamesPerRead, names)
}

// reader is topicReader for ownConfigs.
func (k configKind) reader(to kmsg.Requestor, names ...string) *client.Reader[client.Configs] {
	return client.NewReader(client.ReadConfigs(to, k.resource, false), client.NamesPerRead, names)
}

// configReader returns where the plan reads the configs of a kind of resource.
func (p *planner) configReader(k configKind) *client.Reader[client.Configs] {
	switch k {
	case topicKind:
		return p.known.topicConfigs
	case groupKind:
		return p.known.groupConfigs
	}
	return k.reader(p.Kafka)
}

func (p *planner) readCredentials(ctx context.Context, users []string) client.Results[[]access.Credential] {
	var only []string
	if len(users) == 1 {
		only = users
	}
	all, err := access.ListCredentials(ctx, p.Kafka, only...)
	return grouped(users, all, err, func(c access.Credential) string { return c.User })
}

func (p *planner) credentialsOf(ctx context.Context, user string) ([]access.Credential, error) {
	return client.OrAlone(ctx, p.known.credentials, user, p.readCredentials)
}

// readQuotas takes a filter that matches at least the entities of the read.
func (p *planner) readQuotas(filter access.QuotaFilter) client.Lookup[[]access.Quota] {
	return func(ctx context.Context, entities []string) client.Results[[]access.Quota] {
		all, err := access.DescribeQuotas(ctx, p.Kafka, filter)
		return grouped(entities, all, err, func(q access.Quota) string { return q.Entity.String() })
	}
}

func (p *planner) quotasOf(ctx context.Context, entity access.Entity) ([]access.Quota, error) {
	return client.OrAlone(ctx, p.known.quotas, entity.String(), p.readQuotas(access.QuotaFilter{Entity: entity, Strict: true}))
}

func (p *planner) readACLs(ctx context.Context, principals []string) client.Results[aclSet] {
	filter := acl.Everything()
	if len(principals) == 1 {
		filter.Principal = &principals[0]
	}
	all, err := access.DescribeACLs(ctx, p.Kafka, filter)
	own := grouped(principals, all, err, func(b acl.Binding) string { return b.Principal })
	return client.ResultsOf(principals, func(principal string) (aclSet, error) { return aclSet{}.with(own[principal].Value), err })
}

func (p *planner) aclsOf(ctx context.Context, principal string) (aclSet, error) {
	return client.OrAlone(ctx, p.known.acls, principal, p.readACLs)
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
		Type: v.Type, Text: v.Text, References: v.References, Metadata: v.Metadata, Rules: v.RuleSet,
	}, nil
}
