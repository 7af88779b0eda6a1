package restore

// The parts of a restore other than the topics.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore/plan"
	"sluice/broker/peer/topiclog"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
)

const (
	recordsPerCall   = 1000
	schemaBatchBytes = 512 << 10
)

func (r *run) security(ctx context.Context) error {
	// A cluster that restores from its own state knows every ID that it has issued, or has skipped some when
	// it took the store over.
	if !r.OwnState {
		if err := r.skipIDs(ctx, highestProducerID(r.Store)); err != nil {
			return err
		}
	}
	return r.addRecords(ctx, r.Store.Records())
}

func (r *run) addRecords(ctx context.Context, records []logrecord.ClusterRecord) error {
	records = slices.DeleteFunc(records, isProgress) // a state of release 0.3 has them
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

// schemas appends the records that _schemas lacks.
func (r *run) schemas(ctx context.Context) error {
	if !r.RestoresSchemas() {
		return nil
	}
	lost := r.Lost.HasSchemas()
	if lost { // the controller does not see every loss of the log, and the state lacks its last IDs
		if err := r.skipIDs(ctx, highestProducerID(r.Store)); err != nil {
			return err
		}
	}
	r.progress("restoring the schemas")
	appended := r.attempt(ctx, "schemas", r.appendSchemas)
	r.settled.schemas = lost && appended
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
	if r.Lost.HasSchemas() { // whatever has been registered or deleted since the loss stays so
		_, appends, err := r.mergeSchemas(ctx, head, r.schemaLoss)
		if err != nil {
			return err
		}
		return r.appendAt(ctx, head, appends)
	}
	live, err := readSchemas(ctx, r.Schemas, head)
	if err != nil {
		return err
	}
	appends, err := plan.ContinueSchemas(r.Store.Schemas, live, r.OwnState)
	if err != nil {
		return refusal{err}
	}
	return r.appendAt(ctx, head, appends)
}

// appendAt fails if _schemas no longer ends at the head.
func (r *run) appendAt(ctx context.Context, head topiclog.Head, wanted []backup.SchemaRecord) error {
	for len(wanted) > 0 {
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
	return schemaRecords(compacted), err
}

func schemaRecords(records []topiclog.Record) []backup.SchemaRecord {
	converted := make([]backup.SchemaRecord, len(records))
	for i, r := range records {
		converted[i] = backup.SchemaRecord(r)
	}
	return converted
}

// groups sets the offsets that the groups lack.
func (r *run) groups(ctx context.Context) error {
	admin := kadm.NewClient(r.kafka)
	r.progress("restoring the offsets of groups")
	for _, g := range r.Store.Groups() {
		taken := r.attempt(ctx, "group "+g.Name, func(ctx context.Context) error { return refuseIfActive(addLacking(ctx, admin, g.Group)) })
		if !taken {
			r.settled.refused = append(r.settled.refused, g.Group)
		}
	}
	return ctx.Err()
}

// reportBusyGroups asks for consent if run.groups is going to fail. By then the topics would be open,
// and the members would repeat or skip their records. It ignores a coordinator that does not
// respond, which may need this very restore.
func (r *run) reportBusyGroups(ctx context.Context) {
	readers := r.ReadersOfReturning()
	if len(readers) == 0 {
		return
	}
	admin := kadm.NewClient(r.kafka)
	listing, endListing := context.WithTimeout(ctx, lookInterval)
	defer endListing()
	listed, _ := admin.ListGroups(listing) // has the groups of the brokers that have responded
	ctx, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	for _, g := range readers {
		if l, exists := listed[g.Name]; !exists || l.State == "Empty" || l.State == "Dead" {
			continue
		}
		if live, err := readGroup(ctx, admin, g); err == nil && len(plan.Lacking(g.Offsets, live.Offsets)) > 0 {
			r.Report.Harm("the offsets of group " + g.Name + ", because it has members: stop them first, or they repeat or skip records")
		}
	}
}

var errHasMembers = errors.New("it has members: stop them, and restore again")

func refuseIfActive(err error) error {
	if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup) {
		return refusal{errHasMembers}
	}
	return err
}

func addLacking(ctx context.Context, admin *kadm.Client, g backup.Group) error {
	live, err := readGroup(ctx, admin, g)
	if err != nil {
		return err
	}
	g.Offsets = plan.Lacking(g.Offsets, live.Offsets)
	return setOffsets(ctx, admin, g)
}

func kadmOffsets(all []backup.Offset) (offsets kadm.Offsets) {
	for _, o := range all {
		offsets.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata})
	}
	return offsets
}

func setOffsets(ctx context.Context, admin *kadm.Client, g backup.Group) error {
	offsets := kadmOffsets(g.Offsets)
	switch {
	case len(offsets) == 0:
		return nil
	case g.Share:
		altered, err := admin.AlterShareGroupOffsets(ctx, g.Name, offsets)
		return cmp.Or(err, altered.Error())
	}
	return admin.CommitAllOffsets(ctx, g.Name, offsets)
}
