package console

// The columns of each list that has pages. The labels are those of the tables in web/pages.

import (
	"fmt"
	"strconv"
	"strings"
)

func textColumn[T any](label string, text func(T) string) listColumn[T] {
	return listColumn[T]{label: label, text: text}
}

func numberColumn[T any, N int | int32 | int64](label string, number func(T) N) listColumn[T] {
	return listColumn[T]{label: label, number: func(row T) int64 { return int64(number(row)) }}
}

func topicListing() listing[topicSummary] {
	return listing[topicSummary]{columns: []listColumn[topicSummary]{
		textColumn("Name", func(t topicSummary) string { return t.Name }),
		numberColumn("Health", func(t topicSummary) int { return t.Offline + t.UnderReplicated }),
		numberColumn("Partitions", func(t topicSummary) int { return t.PartitionCount }),
		numberColumn("Replicas", func(t topicSummary) int { return t.ReplicationFactor }),
		numberColumn("Retained offsets", func(t topicSummary) int64 { return t.Records }),
		numberColumn("Size", func(t topicSummary) int64 { return t.Bytes }),
	}}
}

func partitionListing() listing[partition] {
	remote := func(p partition) remoteLog {
		if p.Remote == nil {
			return remoteLog{LocalStart: -1}
		}
		return *p.Remote
	}
	return listing[partition]{columns: []listColumn[partition]{
		textColumn("Partition", func(p partition) string { return strconv.Itoa(int(p.Index)) }),
		numberColumn("Leader", func(p partition) int32 { return p.Leader }),
		numberColumn("Leader epoch", func(p partition) int32 { return p.LeaderEpoch }),
		numberColumn("High watermark", func(p partition) int64 { return p.HighWatermark }),
		numberColumn("Size", func(p partition) int64 { return p.Bytes }),
		numberColumn("Local from", func(p partition) int64 { return remote(p).LocalStart }),
		numberColumn("Remote size", func(p partition) int64 { return remote(p).Bytes }),
		numberColumn("To upload", func(p partition) int64 { return remote(p).LagBytes }),
	}}
}

// listedGroupListing has what ListGroups says about a group.
func listedGroupListing() listing[groupSummary] {
	return listing[groupSummary]{columns: []listColumn[groupSummary]{
		textColumn("Name", func(g groupSummary) string { return g.Name }),
		textColumn("State", func(g groupSummary) string { return g.State }),
		textColumn("Type", func(g groupSummary) string { return g.Type }),
	}}
}

func groupListing() listing[groupSummary] {
	return listing[groupSummary]{
		columns: append(listedGroupListing().columns,
			textColumn("Topics", func(g groupSummary) string { return joinTexts(g.Topics, func(t topicLag) string { return t.Topic }) }),
			numberColumn("Members", func(g groupSummary) int { return g.Members }),
			numberColumn("Lag", func(g groupSummary) int64 { return g.Lag })),
		nested:  func(g groupSummary) int { return len(g.Topics) },
		shorten: func(g *groupSummary) { g.Topics, g.More = firstNested(g.Topics) },
	}
}

func offsetListing() listing[groupOffset] {
	return listing[groupOffset]{columns: []listColumn[groupOffset]{
		textColumn("Topic", func(o groupOffset) string { return o.Topic }),
		textColumn("Partition", func(o groupOffset) string { return strconv.Itoa(int(o.Partition)) }),
		textColumn("Assigned to", func(o groupOffset) string { return o.AssignedTo }),
		numberColumn("High watermark", func(o groupOffset) int64 { return o.End }),
		numberColumn("Lag", func(o groupOffset) int64 { return o.Lag }),
		numberColumn("Behind by", func(o groupOffset) int64 { return o.AgeMs }),
	}}
}

func memberListing() listing[member] {
	return listing[member]{
		columns: []listColumn[member]{
			textColumn("Client ID", func(m member) string { return m.ClientID }),
			textColumn("Host", func(m member) string { return m.Host }),
			textColumn("Member ID", func(m member) string { return m.ID }),
			textColumn("Assignment", func(m member) string { return joinTexts(m.Assignment, topicPartition.text) }),
		},
		nested:  func(m member) int { return len(m.Assignment) },
		shorten: func(m *member) { m.Assignment, m.More = firstNested(m.Assignment) },
	}
}

func listedQueueListing() listing[queueStatus] {
	return listing[queueStatus]{columns: []listColumn[queueStatus]{textColumn("Name", func(q queueStatus) string { return q.Name })}}
}

func queueListing() listing[queueStatus] {
	return listing[queueStatus]{
		columns: append(listedQueueListing().columns,
			textColumn("Topics", func(q queueStatus) string { return strings.Join(q.Topics, " ") }),
			numberColumn("Consumers", func(q queueStatus) int { return q.Consumers }),
			numberColumn("Ready", func(q queueStatus) int64 { return q.Ready }),
			numberColumn("In flight", func(q queueStatus) int64 { return q.InFlight }),
			numberColumn("Delayed", func(q queueStatus) int64 { return q.Delayed }),
			numberColumn("Dead", func(q queueStatus) int64 { return q.Dead }),
			numberColumn("Oldest", func(q queueStatus) int64 { return q.OldestAgeMs })),
		nested:  func(q queueStatus) int { return len(q.Problems) },
		shorten: func(q *queueStatus) { q.Problems, _ = firstNested(q.Problems) }, // the queue's own page has all
	}
}

func transactionListing() listing[transaction] {
	return listing[transaction]{
		columns: []listColumn[transaction]{
			textColumn("Transactional ID", func(t transaction) string { return t.ID }),
			textColumn("State", func(t transaction) string { return t.State }),
			textColumn("Partitions", func(t transaction) string { return joinTexts(t.Partitions, topicPartition.text) }),
			textColumn("Producer", func(t transaction) string { return strconv.FormatInt(t.ProducerID, 10) }),
			numberColumn("Coordinator", func(t transaction) int32 { return t.Coordinator }),
			numberColumn("Open for", func(t transaction) int64 { return -t.StartMs }),
			numberColumn("Timeout", func(t transaction) int32 { return t.TimeoutMs }),
		},
		nested:  func(t transaction) int { return len(t.Partitions) },
		shorten: func(t *transaction) { t.Partitions, t.More = firstNested(t.Partitions) },
	}
}

func subjectListing() listing[schemaVersion] {
	return listing[schemaVersion]{columns: []listColumn[schemaVersion]{
		textColumn("Subject", func(s schemaVersion) string { return s.Subject }),
		textColumn("Type", func(s schemaVersion) string { return s.Type }),
		numberColumn("Latest version", func(s schemaVersion) int { return s.Version }),
		numberColumn("ID", func(s schemaVersion) int32 { return s.ID }),
	}}
}

func aclListing() listing[acl] {
	return listing[acl]{columns: []listColumn[acl]{
		textColumn("Principal", func(a acl) string { return a.Principal }),
		textColumn("Permission", func(a acl) string { return a.Permission.String() }),
		textColumn("Operation", func(a acl) string { return a.Operation.String() }),
		textColumn("Type", func(a acl) string { return a.ResourceType.String() }),
		textColumn("Resource", func(a acl) string { return a.Resource }),
		textColumn("Pattern", func(a acl) string { return a.Pattern.String() }),
		textColumn("Host", func(a acl) string { return a.Host }),
	}}
}

func userListing() listing[credential] {
	return listing[credential]{columns: []listColumn[credential]{
		textColumn("User", func(c credential) string { return c.User }),
		textColumn("Mechanism", func(c credential) string { return c.Mechanism }),
		numberColumn("Iterations", func(c credential) int32 { return c.Iterations }),
	}}
}

func quotaListing() listing[quota] {
	return listing[quota]{columns: []listColumn[quota]{
		textColumn("Applies to", func(q quota) string { return joinTexts(q.Entity, quotaEntity.text) }),
		textColumn("Quota", func(q quota) string { return q.Key }),
		numberColumn("Limit", func(q quota) int64 { return int64(min(*q.Value, 1<<62)) }),
	}}
}

func (a topicPartition) text() string { return fmt.Sprint(a.Topic, " ", a.Partition) }

func (e quotaEntity) text() string {
	if e.Name == nil {
		return e.Type + " <default>"
	}
	return e.Type + " " + *e.Name
}

func joinTexts[T any](list []T, text func(T) string) string {
	texts := make([]string, len(list))
	for i, entry := range list {
		texts[i] = text(entry)
	}
	return strings.Join(texts, ", ")
}
