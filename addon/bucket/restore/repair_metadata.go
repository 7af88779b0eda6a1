package restore

// The steps of a repair that repeat the changes which a cluster with older metadata has forgotten.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/restore/plan"
	"sluice/protocol/logrecord"
)

func (r *run) revoke(ctx context.Context) error {
	for _, record := range r.Revoke {
		r.attempt(ctx, "the deletion of a credential or ACL", func(ctx context.Context) error { return refuseIfFinal(r.revokeOne(ctx, record)) })
	}
	return ctx.Err()
}

func (r *run) revokeOne(ctx context.Context, record logrecord.ClusterRecord) error {
	var request kmsg.Request
	switch record := record.(type) {
	case *logrecord.UserScramCredentialRecord:
		request = &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: record.Name, Mechanism: record.Mechanism}}}
	case *logrecord.AccessControlEntryRecord:
		request = &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
			ResourceType: kmsg.ACLResourceType(record.ResourceType), ResourceName: &record.ResourceName, ResourcePatternType: kmsg.ACLResourcePatternType(record.PatternType),
			Principal: &record.Principal, Host: &record.Host, Operation: kmsg.ACLOperation(record.Operation), PermissionType: kmsg.ACLPermissionType(record.PermissionType),
		}}}
	}
	response, err := r.kafka.Request(ctx, request)
	if err != nil {
		return err
	}
	// An earlier attempt has deleted it, or nothing enforces it.
	if err := firstError(response); !errors.Is(err, kerr.ResourceNotFound) && !errors.Is(err, kerr.SecurityDisabled) {
		return err
	}
	return nil
}

func (r *run) updateTopics(ctx context.Context) error {
	for _, change := range r.TopicChanges {
		r.attempt(ctx, change.String(), func(ctx context.Context) error { return refuseIfFinal(r.updateTopic(ctx, change)) })
	}
	return ctx.Err()
}

// updateTopic returns nil once this broker's metadata has the new partitions. Many take several calls.
func (r *run) updateTopic(ctx context.Context, change plan.TopicChange) error {
	admin := kadm.NewClient(r.kafka)
	var configs []kadm.AlterConfig
	for _, key := range slices.Sorted(maps.Keys(change.Configs)) {
		config := kadm.AlterConfig{Name: key, Value: change.Configs[key]}
		if config.Value == nil {
			config.Op = kadm.DeleteConfig
		}
		configs = append(configs, config)
	}
	if len(configs) > 0 {
		altered, err := admin.AlterTopicConfigs(ctx, configs, change.Name)
		if err == nil && len(altered) > 0 {
			err = altered[0].Err
		}
		if err != nil {
			return err
		}
	}
	t, exists := r.Image().Topic(change.Name)
	if !exists || len(t.Partitions) >= int(change.Partitions) {
		return nil
	}
	updated, err := admin.UpdatePartitions(ctx, change.NextPartitions(len(t.Partitions)), change.Name)
	if err := cmp.Or(err, updated.Error()); err != nil && !errors.Is(err, kerr.InvalidPartitions) {
		return err
	}
	return errors.New("this broker's metadata does not have the partitions yet")
}

// refuseIfFinal makes a refusal of each of Kafka's errors that waiting does not cure.
func refuseIfFinal(err error) error {
	if code, is := errors.AsType[*kerr.Error](err); is && !code.Retriable {
		return refusal{err}
	}
	return err
}
