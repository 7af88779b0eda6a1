package nodedisk

// This file composes a metadata log when no node has one.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/objstore"
	"sluice/addon/recovery/plan"
	"sluice/broker/node/feature"
	"sluice/protocol/ext/idepoch"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// rebuilt is a new metadata log.
type rebuilt struct {
	plan.Rebuilding
	records   []logrecord.ClusterRecord
	lastEpoch record.LeaderEpoch // of the quorum, as far as any report shows
}

func (s *Survey) planRebuild(ctx context.Context) (r rebuilt, err error) {
	features, err := feature.Bootstrap(nil, nil)
	if err != nil {
		return r, err
	}
	reports := s.survivors(nil)
	var highestID int64 // of a producer
	for _, report := range reports {
		highestID = max(highestID, report.ProducerID)
		r.lastEpoch = max(r.lastEpoch, report.Metadata.Epoch)
	}
	found := s.newAdoption(new(metadata.Image), reports)
	found.add(reports)
	found.stored, err = s.node.readBucket(ctx)
	if err != nil {
		return r, err
	}
	if s.own.Metadata.EndOffset > 0 { // the part before the damage
		found.outdated, err = s.imageOf(ctx, s.Site.Self.ID)
	}
	if err != nil {
		return r, err
	}
	// The users come back at once, because the brokers may need them to log in to each other. So do the ACLs,
	// or the adopted topics would be open to everyone or to no one.
	var security []logrecord.ClusterRecord
	highestID = max(highestID, found.outdated.NextProducerID())
	if stored := found.stored; stored != nil && stored.Source != nil {
		r.Bucket = plan.DescribeState(stored.Report(s.own.Time.UnixMilli()))
		security = stored.Records()
		highestID = max(highestID, stored.State.NextProducerID)
	} else {
		security = securityOf(found.outdated)
		r.FromDamagedLog = found.outdated.FeatureLevel(metadata.FeatureMetadataVersion) > 0
	}
	given, err := s.node.givenCredentials()
	if err != nil {
		return r, err
	}
	security = append(security, given...)
	r.LocksOut = s.node.lacksCredentials(security)
	ids := logrecord.NewProducerIDsRecord()
	ids.BrokerID = s.node.Config.NodeID
	ids.NextProducerID = idepoch.NextProducerID(highestID)
	r.records = slices.Concat(metadata.BootstrapRecords(features), security, []logrecord.ClusterRecord{ids}, found.records())
	r.Adoption = found.Adoption
	return r, nil
}

// securityOf returns the users, ACLs and quotas, and the configs that belong to no topic.
func securityOf(image *metadata.Image) (records []logrecord.ClusterRecord) {
	image.SnapshotRecords(func(r logrecord.ClusterRecord) {
		switch r := r.(type) {
		case *logrecord.UserScramCredentialRecord, *logrecord.AccessControlEntryRecord, *logrecord.ClientQuotaRecord:
			records = append(records, r)
		case *logrecord.ConfigRecord:
			if metadata.ResourceType(r.ResourceType) != metadata.TopicResource {
				records = append(records, r)
			}
		}
	})
	return records
}

// readBucket returns nil if the node has no bucket, or if that is empty. Any other failure stops the recovery,
// which would otherwise give up configs and users that the bucket has.
func (n Node) readBucket(ctx context.Context) (stored *backup.Survey, _ error) {
	err := n.withBucket(func(store objstore.Store) (err error) {
		stored, err = backup.Take(ctx, store, backup.Query{Selection: backup.Selection{At: n.At}})
		return err
	})
	if err != nil && !errors.Is(err, backup.ErrEmpty) {
		return nil, fmt.Errorf("read the bucket: %w", err)
	}
	return stored, nil
}

// withBucket calls read with the node's bucket, if it has one.
func (n Node) withBucket(read func(objstore.Store) error) error {
	location := n.Config.Remote().Store
	if location == nil {
		return nil
	}
	store, err := objstore.Open(*location, vfs.OS(), n.Getenv)
	if err != nil {
		return err
	}
	if closer, ok := store.(io.Closer); ok {
		defer func() { _ = closer.Close() }() // only read
	}
	return read(objstore.ReadOnly(store))
}
