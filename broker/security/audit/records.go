package audit

import (
	"cmp"
	"fmt"
	"strings"

	"sluice/broker/config"
	"sluice/internal/auth/acl"
	"sluice/internal/auth/scram"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// A change is the content of one line.
type change struct{ resource, detail string }

func changeOf(t acl.ResourceType, name, format string, args ...any) change {
	return change{t.String() + ":" + name, fmt.Sprintf(format, args...)}
}

func clusterChange(format string, args ...any) change {
	return changeOf(acl.Cluster, acl.ClusterName, format, args...)
}

// describeRecords describes records that follow an image. It selects fields one by one, so that a
// new record type or field cannot leak a secret.
func describeRecords(before *metadata.Image, records []logrecord.ClusterRecord) (changes []change) {
	partitions, created := map[uuid.UUID]int32{}, map[uuid.UUID]bool{}
	for _, record := range records {
		if r, ok := record.(*logrecord.PartitionRecord); ok {
			partitions[r.TopicID] = max(partitions[r.TopicID], r.PartitionID+1)
		}
	}
	for _, record := range records {
		switch r := record.(type) {
		case *logrecord.TopicRecord:
			created[r.TopicID] = true
			changes = append(changes, changeOf(acl.Topic, r.Name, "created with %d partitions", partitions[r.TopicID]))
		case *logrecord.PartitionRecord:
			if count := partitions[r.TopicID]; !created[r.TopicID] && r.PartitionID+1 == count {
				changes = append(changes, changeOf(acl.Topic, topicName(before, r.TopicID), "expanded to %d partitions", count))
			}
		default:
			changes = append(changes, describeRecord(before, record))
		}
	}
	return changes
}

var mechanismNames = map[scram.Mechanism]string{scram.SHA256: "SCRAM-SHA-256", scram.SHA512: "SCRAM-SHA-512"}

func describeRecord(before *metadata.Image, record logrecord.ClusterRecord) change {
	switch r := record.(type) {
	case *logrecord.RemoveTopicRecord:
		return changeOf(acl.Topic, topicName(before, r.TopicID), "deleted")
	case *logrecord.PartitionChangeRecord:
		return describePartition(topicName(before, r.TopicID), r)
	case *logrecord.ConfigRecord:
		return describeConfig(r)
	case *logrecord.AccessControlEntryRecord:
		b := metadata.ACLOf(r)
		return changeOf(b.Type, b.Name, "added ACL: %s", b)
	case *logrecord.RemoveAccessControlEntryRecord:
		if b, found := before.ACL(r.ID); found {
			return changeOf(b.Type, b.Name, "removed ACL: %s", b)
		}
		return clusterChange("removed ACL %s", r.ID)
	case *logrecord.UserScramCredentialRecord:
		return changeOf(acl.User, r.Name, "set the %s credential", mechanismNames[scram.Mechanism(r.Mechanism)])
	case *logrecord.RemoveUserScramCredentialRecord:
		return changeOf(acl.User, r.Name, "removed the %s credential", mechanismNames[scram.Mechanism(r.Mechanism)])
	case *logrecord.DelegationTokenRecord:
		return changeOf(acl.DelegationToken, r.TokenID, "valid until %d for %s", r.ExpirationTimestamp, r.Owner)
	case *logrecord.RemoveDelegationTokenRecord:
		return changeOf(acl.DelegationToken, r.TokenID, "removed")
	case *logrecord.ClientQuotaRecord:
		return describeQuota(r)
	case *logrecord.FeatureLevelRecord:
		return clusterChange("set feature %s to level %d", r.Name, r.FeatureLevel)
	case *logrecord.UnregisterBrokerRecord:
		return clusterChange("unregistered broker %d", r.BrokerID)
	case *logrecord.UnregisterControllerRecord:
		return clusterChange("unregistered controller %d", r.ControllerID)
	}
	return clusterChange("wrote a %s", strings.TrimPrefix(fmt.Sprintf("%T", record), "*logrecord."))
}

func topicName(image *metadata.Image, id uuid.UUID) string {
	if t, found := image.TopicByID(id); found {
		return t.Name
	}
	return id.String()
}

func describePartition(topic string, r *logrecord.PartitionChangeRecord) change {
	c := changeOf(acl.Topic, topic, "changed partition %d", r.PartitionID)
	if r.Replicas != nil {
		c.detail += fmt.Sprint(", replicas ", r.Replicas)
	}
	if r.Leader != logrecord.NoLeaderChange {
		c.detail += fmt.Sprint(", leader ", r.Leader)
	}
	return c
}

var configResources = map[metadata.ResourceType]string{
	metadata.TopicResource: "TOPIC", metadata.GroupResource: "GROUP",
	metadata.BrokerResource: "BROKER", metadata.ClientMetricsResource: "CLIENT_METRICS",
}

// defaultEntity names the default of all brokers, users or clients, as in Kafka's tools.
const defaultEntity = "<default>"

func describeConfig(r *logrecord.ConfigRecord) change {
	t := metadata.ResourceType(r.ResourceType)
	resource := configResources[t] + ":" + cmp.Or(r.ResourceName, defaultEntity)
	switch {
	case r.Value == nil:
		return change{resource, "unset " + r.Name}
	case t == metadata.BrokerResource && config.IsSensitive(r.Name):
		return change{resource, "set " + r.Name + "=[hidden]"}
	}
	return change{resource, "set " + r.Name + "=" + *r.Value}
}

func describeQuota(r *logrecord.ClientQuotaRecord) change {
	var entity []string
	for _, e := range r.Entity {
		entity = append(entity, e.EntityType+"="+*cmp.Or(e.EntityName, new(defaultEntity)))
	}
	resource := "QUOTA:" + strings.Join(entity, ",")
	if r.Remove {
		return change{resource, "unset " + r.QuotaKey}
	}
	return change{resource, fmt.Sprintf("set %s=%.15g", r.QuotaKey, r.Value)}
}
