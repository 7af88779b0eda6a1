package restore

// What a state holds, and where it comes from.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/bucket/backup"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/movelist"
)

func stateOf(image *metadata.Image) backup.State {
	state := backup.State{ClusterID: image.ClusterID()}
	for t := range image.Topics() {
		if owntopic.Is(t.Name) {
			continue
		}
		topic := backup.Topic{Name: t.Name, ID: t.ID, Partitions: int32(len(t.Partitions))}
		topic.Configs = maps.Clone(image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name}))
		maps.DeleteFunc(topic.Configs, func(key, _ string) bool {
			return strings.HasSuffix(key, ".replication.throttled.replicas") || key == mirror.MarkKey
		})
		for _, p := range t.Partitions {
			topic.Replicas = max(topic.Replicas, int16(len(p.Replicas)-len(p.Removing)))
			topic.LeaderEpoch = max(topic.LeaderEpoch, int32(p.LeaderEpoch))
		}
		state.Topics = append(state.Topics, topic)
	}
	omitted := map[string]bool{}
	image.SnapshotRecords(func(r logrecord.ClusterRecord) {
		switch r := r.(type) {
		case *logrecord.UserScramCredentialRecord, *logrecord.AccessControlEntryRecord, *logrecord.ClientQuotaRecord:
			state.Records = append(state.Records, encodeRecord(r))
		case *logrecord.ProducerIDsRecord:
			state.NextProducerID = r.NextProducerID
		case *logrecord.DelegationTokenRecord:
			omitted["delegation tokens"] = true
		case *logrecord.ConfigRecord:
			switch kind := metadata.ResourceType(r.ResourceType); {
			case kind == metadata.BrokerResource && r.ResourceName != "": // they name that machine's files, and hold passwords
				omitted["the dynamic configs of broker "+r.ResourceName] = true
			case kind == metadata.BrokerResource && mirror.IsKey(r.Name): // they hold passwords, and a drill must not dial the source
				omitted["mirrors"] = true
			case isProgress(r):
			case kind != metadata.TopicResource:
				state.Records = append(state.Records, encodeRecord(r))
			}
		}
	})
	state.Omitted = slices.Sorted(maps.Keys(omitted))
	return state
}

// isProgress reports whether a record is a config about work in this cluster, which a restored one must
// not continue. No backup has owntopic.ServiceState either.
func isProgress(r logrecord.ClusterRecord) bool {
	config, isConfig := r.(*logrecord.ConfigRecord)
	return isConfig && slices.Contains([]string{movelist.Config, queuewire.SQSMoves, queuewire.SQSCancelMove}, config.Name)
}

// addOffsets records where the remote part of each tiered partition starts and ends. A partition that does
// not respond keeps the offsets of the previous state, which can only be lower.
func addOffsets(ctx context.Context, admin *kadm.Client, topics []backup.Topic, previous []backup.Topic) {
	before := map[uuid.UUID]backup.Topic{}
	for _, t := range previous {
		before[t.ID] = t
	}
	tiered := map[string]*backup.Topic{}
	for i := range topics {
		if t := &topics[i]; t.Tiered() {
			tiered[t.Name] = t
			t.StartOffsets = map[int32]int64{}
			t.UploadedEnds = map[int32]int64{}
			maps.Copy(t.StartOffsets, before[t.ID].StartOffsets)
			maps.Copy(t.UploadedEnds, before[t.ID].UploadedEnds)
		}
	}
	if len(tiered) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	names := slices.Collect(maps.Keys(tiered))
	starts, _ := admin.ListStartOffsets(ctx, names...)
	starts.Each(func(o kadm.ListedOffset) {
		if t := tiered[o.Topic]; t != nil && o.Err == nil {
			setOffset(t.StartOffsets, o.Partition, o.Offset)
		}
	})
	lasts, _ := admin.ListLatestRemoteOffsets(ctx, names...)
	lasts.Each(func(o kadm.ListedOffset) {
		if t := tiered[o.Topic]; t != nil && o.Err == nil {
			setOffset(t.UploadedEnds, o.Partition, o.Offset+1)
		}
	})
}

func setOffset(offsets map[int32]int64, index int32, offset int64) {
	delete(offsets, index)
	if offset > 0 {
		offsets[index] = offset
	}
}

// readGroups also asks for the groups of the previous state. During a hand-over a list can lack a
// coordinator's groups without an error, but a request for one group waits for its coordinator.
func readGroups(ctx context.Context, admin *kadm.Client, previous []backup.Group) (groups []backup.Group, _ error) {
	listed, err := admin.ListGroups(ctx)
	if err != nil {
		return nil, err
	}
	share := map[string]bool{}
	for _, g := range previous {
		share[g.Name] = g.Share
	}
	for _, l := range listed {
		share[l.Group] = l.ProtocolType == "share"
	}
	for _, name := range slices.Sorted(maps.Keys(share)) {
		g, err := readGroup(ctx, admin, backup.Group{Name: name, Share: share[name]})
		if err != nil {
			return nil, fmt.Errorf("group %s: %w", name, err)
		}
		if len(g.Offsets) > 0 {
			groups = append(groups, g)
		}
	}
	return groups, nil
}

// readGroup returns a group with the offsets that the cluster has, which may be none.
func readGroup(ctx context.Context, admin *kadm.Client, g backup.Group) (_ backup.Group, err error) {
	read := committedOffsets
	if g.Share {
		read = shareOffsets
	}
	g.Offsets, err = read(ctx, admin, g.Name)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return g, err
	}
	slices.SortFunc(g.Offsets, backup.Offset.Compare)
	return g, nil
}

func committedOffsets(ctx context.Context, admin *kadm.Client, group string) (offsets []backup.Offset, _ error) {
	committed, err := admin.FetchOffsets(ctx, group)
	committed.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 {
			offsets = append(offsets, backup.Offset{Topic: o.Topic, Partition: o.Partition, Offset: o.At, Metadata: o.Metadata})
		}
	})
	return offsets, cmp.Or(err, committed.Error())
}

func shareOffsets(ctx context.Context, admin *kadm.Client, group string) (offsets []backup.Offset, _ error) {
	described, err := admin.DescribeShareGroupOffsets(ctx, group)
	err = cmp.Or(err, described[group].Err)
	for _, partitions := range described[group].Offsets {
		for _, o := range partitions {
			err = cmp.Or(err, o.Err)
			if o.StartOffset >= 0 {
				offsets = append(offsets, backup.Offset{Topic: o.Topic, Partition: o.Partition, Offset: o.StartOffset})
			}
		}
	}
	return offsets, err
}
