package provision

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/addon/queue"
	"sluice/internal/auth/acl"
	"sluice/internal/client"
	"sluice/internal/client/access"
)

// prefetched spares the plan of a large file a request for each entry. Only planning may use it: the
// steps change what it has read. A map is nil if the file has few such entries, or the request for
// all has failed. Each entry then asks for itself, and reports the failure.
type prefetched struct {
	topics, groups kmsg.Requestor
	queues         *queue.Client
	credentials    map[string][]access.Credential // by user
	quotas         map[string][]access.Quota      // by entity
	acls           map[acl.Binding]bool
}

func (p *planner) prefetch(ctx context.Context) {
	ctx, cancel := client.WithProgressTimeout(ctx, p.Timeout, context.DeadlineExceeded)
	defer cancel()
	var topics, groups, queues []string
	for _, t := range p.file.Topics {
		topics = append(topics, t.Name)
	}
	for _, g := range p.file.Groups {
		groups = append(groups, g.Name)
	}
	for _, q := range p.file.Queues {
		queues = append(queues, q.Name)
		if q.Topic == "" || q.DeleteOnAck != nil {
			topics = append(topics, cmp.Or(q.Topic, q.Name))
		}
	}
	p.known = prefetched{topics: client.ReadAhead(p.Kafka, topics), groups: client.ReadAhead(p.Kafka, groups), queues: p.queues.Prefetch(ctx, queues)}
	if len(p.file.Users) >= client.Many {
		credentials, err := access.ListCredentials(ctx, p.Kafka)
		p.known.credentials = groupBy(credentials, err, func(c access.Credential) string { return c.User })
	}
	if len(p.file.Quotas) >= client.Many {
		quotas, err := access.DescribeQuotas(ctx, p.Kafka, access.QuotaFilter{})
		p.known.quotas = groupBy(quotas, err, func(q access.Quota) string { return q.Entity.String() })
	}
	if len(p.file.ACLs) >= client.Many {
		if bindings, err := access.DescribeACLs(ctx, p.Kafka, acl.Everything()); err == nil {
			p.known.acls = setOf(bindings)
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

func setOf(bindings []acl.Binding) map[acl.Binding]bool {
	set := make(map[acl.Binding]bool, len(bindings))
	for _, b := range bindings {
		set[b] = true
	}
	return set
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

// aclsOf returns a set that has the ACLs of a principal, and may have others.
func (p *planner) aclsOf(ctx context.Context, principal string) (map[acl.Binding]bool, error) {
	if p.known.acls != nil {
		return p.known.acls, nil
	}
	filter := acl.Everything()
	filter.Principal = &principal
	bindings, err := access.DescribeACLs(ctx, p.Kafka, filter)
	return setOf(bindings), err
}
