package restore

// The parts of a restore other than the topics.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/internal/service/tier"
	"sluice/broker/internal/topiclog"
	"sluice/internal/bucket/backup"
	"sluice/internal/owntopic"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
)

const (
	recordsPerCall   = 1000
	schemaBatchBytes = 512 << 10
	// producerIDMargin is added to the last producer ID that is known. The old cluster has issued more
	// since, and two producers with one ID would lose each other's batches as duplicates.
	producerIDMargin = 1_000_000_000
)

func (r *run) security(ctx context.Context) error {
	next := r.survey.State.NextProducerID
	for _, t := range r.survey.Topics {
		for _, h := range t.Heads {
			next = max(next, int64(h.HighestProducerID))
		}
	}
	ids := &logrecord.ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: next + producerIDMargin}
	return r.addRecords(ctx, append(r.survey.Records(), ids))
}

func (r *run) addRecords(ctx context.Context, records []logrecord.ClusterRecord) error {
	records = slices.DeleteFunc(records, isProgress) // a state of release b3d8959f has them
	for part := range slices.Chunk(records, recordsPerCall) {
		var c call
		for _, one := range part {
			c.Records = append(c.Records, encodeRecord(one))
		}
		if err := retryStep(ctx, func(ctx context.Context) error { return r.toController(ctx, c) }); err != nil {
			return fmt.Errorf("cannot restore the users, ACLs, quotas and configs: %w", err)
		}
	}
	return nil
}

// schemas appends the records that _schemas lacks. It must not have others, whose IDs could collide.
func (r *run) schemas(ctx context.Context) error {
	if len(r.survey.Schemas) == 0 {
		return nil
	}
	r.progress("restoring the schemas")
	if err := retryStep(ctx, r.appendSchemas); err != nil {
		r.fail("schemas: %v", err)
	}
	return ctx.Err()
}

func (r *run) appendSchemas(ctx context.Context) error {
	if err := r.Schemas.Prepare(ctx); err != nil {
		return err
	}
	head, err := r.Schemas.Head(ctx)
	if err != nil {
		return err
	}
	present, err := readSchemas(ctx, r.Schemas, head)
	if err != nil {
		return err
	}
	wanted := r.survey.Schemas
	common := min(len(present), len(wanted))
	if !slices.EqualFunc(present[:common], wanted[:common], equalRecords) {
		if r.survey.Source.Generation == tier.Generation(r.Image()) { // they have only changed since
			return nil
		}
		return refusal{fmt.Errorf("the cluster has other schemas, whose IDs could collide: set %s=false on the topic %s, delete it, and restore again", owntopic.ProtectionKey, owntopic.Schemas)}
	}
	for wanted = wanted[common:]; len(wanted) > 0; {
		batch, err := schemaBatch(wanted, r.Clock.NowMs())
		if err == nil {
			_, err = r.Schemas.Append(ctx, head, batch)
		}
		if err != nil {
			return err
		}
		head.End += int64(batch.Count())
		wanted = wanted[batch.Count():]
	}
	return nil
}

// schemaBatch returns a batch of at least the first record.
func schemaBatch(records []backup.SchemaRecord, nowMs int64) (record.Batch, error) {
	builder := record.NewBuilder(record.Unattributed())
	for i, r := range records {
		if i > 0 && builder.SizeBytes()+len(r.Key)+len(r.Value) > schemaBatchBytes {
			break
		}
		builder.Add(record.Record{TimestampMs: nowMs, Key: r.Key, Value: r.Value})
	}
	return builder.Build()
}

func readSchemas(ctx context.Context, log topiclog.Log, head topiclog.Head) ([]backup.SchemaRecord, error) {
	compacted, err := topiclog.Compacted(ctx, log, head)
	records := make([]backup.SchemaRecord, len(compacted))
	for i, r := range compacted {
		records[i] = backup.SchemaRecord(r)
	}
	return records, err
}

func equalRecords(a, b backup.SchemaRecord) bool {
	return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value)
}

// groups sets the offsets that the groups lack.
func (r *run) groups(ctx context.Context) error {
	admin := kadm.NewClient(r.kafka)
	r.progress("restoring the offsets of groups")
	for _, g := range r.survey.Groups() {
		restore := commitOffsets
		if g.Share {
			restore = startShareGroup
		}
		switch err := retryStep(ctx, func(ctx context.Context) error { return refuseIfActive(restore(ctx, admin, g.Group)) }); {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			r.fail("group %s: %v", g.Name, err)
		}
	}
	return nil
}

func refuseIfActive(err error) error {
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup) {
		return refusal{errors.New("it has members: stop them, and restore again")}
	}
	return err
}

func commitOffsets(ctx context.Context, admin *kadm.Client, g backup.Group) error {
	committed, err := admin.FetchOffsets(ctx, g.Name)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	missing := lacking(g, func(o backup.Offset) bool {
		found, has := committed.Lookup(o.Topic, o.Partition)
		return has && found.At >= 0
	})
	if len(missing) == 0 {
		return nil
	}
	return admin.CommitAllOffsets(ctx, g.Name, missing)
}

func startShareGroup(ctx context.Context, admin *kadm.Client, g backup.Group) error {
	described, err := admin.DescribeShareGroupOffsets(ctx, g.Name)
	if err := cmp.Or(err, described[g.Name].Err); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	missing := lacking(g, func(o backup.Offset) bool {
		found, has := described[g.Name].Offsets[o.Topic][o.Partition]
		return has && found.Err == nil && found.StartOffset >= 0
	})
	if len(missing) == 0 {
		return nil
	}
	altered, err := admin.AlterShareGroupOffsets(ctx, g.Name, missing)
	return cmp.Or(err, altered.Error())
}

func lacking(g backup.Group, has func(backup.Offset) bool) (missing kadm.Offsets) {
	for _, o := range g.Offsets {
		if !has(o) {
			missing.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata})
		}
	}
	return missing
}
