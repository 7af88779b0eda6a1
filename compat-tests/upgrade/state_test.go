package upgrade

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/newwork"
)

// state is the set of facts that clients can observe about a cluster's stored data.
type state map[string]bool

func (s state) add(format string, args ...any) { s[fmt.Sprintf(format, args...)] = true }

func (s state) diff(after state) error {
	var errs []error
	missing := func(label string, from, in state) {
		for _, fact := range slices.Sorted(maps.Keys(from)) {
			if !in[fact] {
				errs = append(errs, fmt.Errorf("%s: %s", label, fact))
			}
		}
	}
	missing("lost", s, after)
	missing("appeared", after, s)
	return errors.Join(errs...)
}

// state fails until every replica is in the ISR.
func (c *cluster) state(ctx context.Context) (state, error) {
	// Asking for the authorized operations bypasses the client's cache, which lacks the topics that
	// a broker has just created.
	metadata, err := c.admin.Metadata(kadm.WithAuthorizedOps(ctx))
	if err := errors.Join(err, metadata.Topics.Error()); err != nil {
		return nil, err
	}
	s := state{}
	s.add("cluster %s", metadata.Cluster)
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			if len(p.ISR) != len(p.Replicas) {
				return nil, fmt.Errorf("%s-%d has ISR %v, replicas %v", p.Topic, p.Partition, p.ISR, p.Replicas)
			}
			s.add("%s-%d: topic ID %s, replicas %v", p.Topic, p.Partition, topic.ID, p.Replicas)
		}
	}
	metadata.Topics.FilterInternal()
	if len(c.nodes.logins) > 0 {
		err = errors.Join(c.addUsers(ctx, s), c.addACLs(ctx, s), c.addQuotas(ctx, s))
	}
	return s, errors.Join(err, c.addConfigs(ctx, s, metadata.Topics.Names()), c.addLogs(ctx, s, metadata.Topics.Names()),
		c.addProducers(ctx, s, metadata.Topics.TopicsSet()), c.addGroups(ctx, s))
}

// addConfigs adds the stored configs. Defaults may change between releases.
func (c *cluster) addConfigs(ctx context.Context, s state, topics []string) error {
	resources, err := c.admin.DescribeTopicConfigs(ctx, topics...)
	for _, r := range resources {
		err = errors.Join(err, r.Err)
		for _, config := range r.Configs {
			if config.Key == "sluice.tiered.claim" { // the brokers keep advancing it
				continue
			}
			if config.Key == "sluice.retention.from.write" { // a running mirror adds it to its copy
				continue
			}
			if config.Key == "min.insync.replicas" && config.MaybeValue() == "1" && config.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
				continue // the default, which a controller stores unasked
			}
			if config.Source == kmsg.ConfigSourceDynamicTopicConfig || config.Source == kmsg.ConfigSourceDynamicDefaultBrokerConfig {
				s.add("%s: %s=%s from %v", r.Name, config.Key, config.MaybeValue(), config.Source)
			}
		}
	}
	return err
}

// restless are the topics to which brokers add records, or from which they delete finished ones, in
// the background. Their workloads check them.
var restless = []string{"__remote_log_metadata", "__sluice_state", "tasks", "failed", "ordered.fifo", newwork.SQSQueue}

func (c *cluster) addLogs(ctx context.Context, s state, topics []string) error {
	topics = slices.DeleteFunc(topics, func(name string) bool { return slices.Contains(restless, name) })
	var errs []error
	list := func(name string, request func(context.Context, ...string) (kadm.ListedOffsets, error)) kadm.ListedOffsets {
		offsets, err := request(ctx, topics...)
		errs = append(errs, err, offsets.Error())
		offsets.Each(func(o kadm.ListedOffset) { s.add("%s-%d: %s %d", o.Topic, o.Partition, name, o.Offset) })
		return offsets
	}
	list("log start offset", c.admin.ListStartOffsets)
	list("last stable offset", c.admin.ListCommittedOffsets)
	list("offset of the largest timestamp", c.admin.ListMaxTimestampOffsets)
	list("high watermark", c.admin.ListEndOffsets).Each(func(end kadm.ListedOffset) {
		records, err := c.read(ctx, end, kgo.ReadUncommitted())
		errs = append(errs, err)
		for _, r := range records {
			s.add("%s-%d@%d: key %q, value %x (null %t), headers %q, time %d, attributes %v, producer %d/%d, epoch %d",
				r.Topic, r.Partition, r.Offset, r.Key, sha256.Sum256(r.Value), r.Value == nil, r.Headers,
				r.Timestamp.UnixMilli(), r.Attrs, r.ProducerID, r.ProducerEpoch, r.LeaderEpoch)
		}
	})
	return errors.Join(errs...)
}

func (c *cluster) addProducers(ctx context.Context, s state, partitions kadm.TopicsSet) error {
	producers, err := c.admin.DescribeProducers(ctx, partitions)
	producers.EachPartition(func(p kadm.DescribedProducersPartition) { err = errors.Join(err, p.Err) })
	producers.EachProducer(func(p kadm.DescribedProducer) {
		s.add("%s-%d: producer %d/%d, sequence %d, transaction start %d",
			p.Topic, p.Partition, p.ProducerID, p.ProducerEpoch, p.LastSequence, p.CurrentTxnStartOffset)
	})
	transactions, txnErr := c.admin.DescribeTransactions(ctx)
	for _, t := range transactions {
		err = errors.Join(err, t.Err)
		s.add("transaction %s: %s, producer %d/%d, timeout %d, partitions %v",
			t.TxnID, t.State, t.ProducerID, t.ProducerEpoch, t.TimeoutMillis, t.Topics)
	}
	return errors.Join(err, txnErr)
}

func (c *cluster) addGroups(ctx context.Context, s state) error {
	groups, err := c.admin.ListGroups(ctx)
	for _, g := range groups {
		s.add("group %s: protocol type %q", g.Group, g.ProtocolType)
		if g.ProtocolType == "share" {
			continue // The queue workload checks its state.
		}
		offsets, fetchErr := c.admin.FetchOffsets(ctx, g.Group)
		err = errors.Join(err, fetchErr, offsets.Error())
		offsets.Each(func(o kadm.OffsetResponse) { s.add("group %s: %+v", g.Group, o.Offset) })
	}
	return err
}

func (c *cluster) addUsers(ctx context.Context, s state) error {
	users, err := c.admin.DescribeUserSCRAMs(ctx)
	for _, user := range users {
		for _, credential := range user.CredInfos {
			s.add("user %s: %v", user.User, credential)
		}
	}
	return errors.Join(err, users.Error())
}

func (c *cluster) addACLs(ctx context.Context, s state) error {
	everything := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations(kadm.OpAny).
		Allow().AllowHosts().Deny().DenyHosts()
	results, err := c.admin.DescribeACLs(ctx, everything)
	for _, result := range results {
		err = errors.Join(err, result.Err)
		for _, acl := range result.Described {
			s.add("ACL %+v", acl)
		}
	}
	return err
}

func (c *cluster) addQuotas(ctx context.Context, s state) error {
	quotas, err := c.admin.DescribeClientQuotas(ctx, false, nil)
	for _, quota := range quotas {
		var entity []string
		for _, component := range quota.Entity {
			entity = append(entity, component.String())
		}
		slices.Sort(entity)
		for _, value := range quota.Values {
			s.add("quota of %v: %v", entity, value)
		}
	}
	return err
}

// awaitState returns the state once the cluster can report it.
func (c *cluster) awaitState() state {
	c.t.Helper()
	var s state
	c.eventually(func(ctx context.Context) (err error) {
		s, err = c.state(ctx)
		return err
	})
	return s
}

// wantState waits, because high watermarks and coordinators recover asynchronously.
func (c *cluster) wantState(want state) {
	c.t.Helper()
	c.eventually(func(ctx context.Context) error {
		got, err := c.state(ctx)
		if err != nil {
			return err
		}
		return want.diff(got)
	})
}
