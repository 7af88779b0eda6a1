package provision

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/acl"
	"sluice/internal/client"
	"sluice/internal/client/access"
	"sluice/internal/client/queue"
	"sluice/internal/owntopic"
	"sluice/internal/queue/queuewire"
	"sluice/internal/setup"
)

// Export describes the cluster, without records, passwords or schemas; see ExportSchemas. If the user
// may not read a section, it is left out, and its error is in omitted.
func (c Cluster) Export(ctx context.Context) (f *setup.File, omitted []error, _ error) {
	f = &setup.File{}
	for _, section := range []func(context.Context, *setup.File) error{c.exportTopics, c.exportUsers, c.exportACLs, c.exportQuotas} {
		switch err := section(ctx, f); {
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			omitted = append(omitted, err)
		case err != nil:
			return nil, nil, err
		}
	}
	return f, omitted, nil
}

// exportTopics also exports the queues, which stand for the topics that they own.
func (c Cluster) exportTopics(ctx context.Context, f *setup.File) error {
	var topics kadm.TopicDetails
	var queues []queue.Description
	err := c.retry(ctx, func(ctx context.Context) (err error) {
		topics, err = kadm.NewClient(c.Kafka).ListTopics(ctx)
		if err != nil {
			return client.Failed("list the topics", err, "")
		}
		queues, err = queue.NewClient(c.Kafka).List(ctx)
		return err
	})
	if err != nil {
		return err
	}
	specs := map[string]*queue.Spec{}
	for _, d := range queues {
		specs[d.Name] = new(queue.SpecOf(d))
	}
	for _, t := range topics.Sorted() {
		if strings.HasPrefix(t.Topic, "__") || owntopic.Is(t.Topic) {
			continue
		}
		var configs map[string]string
		err := c.retry(ctx, func(ctx context.Context) (err error) {
			configs, err = c.topicConfigs(ctx, t.Topic)
			return err
		})
		if err != nil {
			return err
		}
		// Throttles belong to a reassignment, and name this cluster's brokers.
		maps.DeleteFunc(configs, func(key, _ string) bool { return strings.HasSuffix(key, ".replication.throttled.replicas") })
		layout := setup.Layout{Partitions: int32(len(t.Partitions)), Replicas: int16(t.Partitions.NumReplicas())}
		owner := specs[configs[queuewire.Owner]]
		switch {
		case owner != nil && owner.Name == t.Topic:
			owner.Partitions, owner.Replicas = layout.Partitions, layout.Replicas
			owner.AdoptTopicConfigs(configs)
		case owner == nil:
			delete(configs, queuewire.Owner)
			f.Topics = append(f.Topics, setup.Topic{Name: t.Topic, Layout: layout, Configs: configs})
			if same := specs[t.Topic]; same != nil {
				same.Topic = cmp.Or(same.Topic, t.Topic)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(specs)) {
		f.Queues = append(f.Queues, setup.QueueOf(*specs[name]))
	}
	return nil
}

var notInVariable = regexp.MustCompile(`[^A-Z0-9]+`)

func (c Cluster) exportUsers(ctx context.Context, f *setup.File) error {
	return c.retry(ctx, func(ctx context.Context) error {
		credentials, err := access.ListCredentials(ctx, c.Kafka)
		f.Users = nil
		for i, credential := range credentials {
			if i == 0 || credentials[i-1].User != credential.User {
				variable := "PASSWORD_" + notInVariable.ReplaceAllString(strings.ToUpper(credential.User), "_")
				f.Users = append(f.Users, setup.User{Name: credential.User, PasswordEnv: variable})
			}
			u := &f.Users[len(f.Users)-1]
			u.Mechanisms = append(u.Mechanisms, credential.Mechanism.String())
			if len(u.Mechanisms) == len(allMechanisms) {
				u.Mechanisms = nil
			}
		}
		return err
	})
}

// exportACLs makes one entry of the bindings that differ only in their operation.
func (c Cluster) exportACLs(ctx context.Context, f *setup.File) error {
	var bindings []acl.Binding
	err := c.retry(ctx, func(ctx context.Context) (err error) {
		bindings, err = access.DescribeACLs(ctx, c.Kafka, acl.Everything())
		return ignore(err, kerr.SecurityDisabled)
	})
	entries := map[acl.Binding]int{}
	for _, b := range bindings {
		operation := strings.ToLower(b.Operation.String())
		b.Operation = acl.AnyOperation
		if _, known := entries[b]; !known {
			entries[b] = len(f.ACLs)
			f.ACLs = append(f.ACLs, aclOf(b))
		}
		entry := &f.ACLs[entries[b]]
		if b.Permission == acl.Deny {
			entry.Deny = append(entry.Deny, operation)
		} else {
			entry.Allow = append(entry.Allow, operation)
		}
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
	return entry
}

func (c Cluster) exportQuotas(ctx context.Context, f *setup.File) error {
	var entries []access.Quota
	err := c.retry(ctx, func(ctx context.Context) (err error) {
		entries, err = access.DescribeQuotas(ctx, c.Kafka, access.QuotaFilter{})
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
		f.Quotas = append(f.Quotas, q)
	}
	return err
}
