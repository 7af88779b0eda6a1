package restore

// The copies in a backup: the records of topics that are not tiered, such as compacted ones and dead letters.
//
// A state names one copy of each such partition. If the broker cannot bring a copy up to date, the state
// keeps the last one, marked as Behind. Such a state is worse than its predecessor in one respect: its
// groups may be ahead of that copy. So the broker stores one only after a whole interval of failures.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/logcopy"
	"sluice/addon/bucket/restore/plan"
	"sluice/addon/bucket/tier"
	"sluice/broker/config"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

// copyTimeout leaves a backup the time to store its state.
const copyTimeout = backupTimeout / 2

// PruneDelay is how long a part stays that no state names. It outlasts backupTimeout, because another
// broker may be about to store a state with that part. Only tests change it.
var PruneDelay = 3 * backupTimeout

// copyProgress carries the copies of partitions from one backup to the next. Service.backupLock guards it.
type copyProgress struct {
	logcopy.Copier
	bytes atomic.Int64 // of all parts that the copier has begun to write; backUpWhole measures progress by it
	// withheldSinceMs is when a copy first fell behind, or when a state with such a copy was last stored.
	// It is 0 after a backup in which none was behind.
	withheldSinceMs int64
}

func topicConfigs(image *metadata.Image, name string) map[string]string {
	return image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: name})
}

// startIfNeeded lets a cluster that has tiered nothing begin its backups, once it has something that a
// restore would bring back besides empty topics.
func (s *Service) startIfNeeded(ctx context.Context, image *metadata.Image) error {
	if !s.needsBackup(image) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	return s.CreateCatalog(ctx)
}

func (s *Service) needsBackup(image *metadata.Image) bool {
	for t := range image.Topics() {
		if t.Name == owntopic.Schemas || !owntopic.Is(t.Name) && s.Config().CopiesToBackup(topicConfigs(image, t.Name)) {
			return true
		}
	}
	for range image.ScramCredentials() {
		return true
	}
	for range image.AccessControlEntries() {
		return true
	}
	return false
}

// addCopies brings the copies of a state's topics up to date, and puts them in the state. It follows the
// reading of the groups, so that no group is ahead of a copy. The caller holds backupLock.
//
// The backup has failed after either error. After copyErr, which says why a copy is behind or why unused parts
// are left, its state is still worth storing. After err, the state must not be stored.
func (s *Service) addCopies(ctx context.Context, admin *kadm.Client, image *metadata.Image, stored backup.Stored, state *backup.State, done settled) (copyErr, err error) {
	own, store := tier.Generation(image), s.Tiered.Store()
	round := &logcopy.Round{Store: store, Prefix: backup.CopiesPrefix(own), PruneDelay: PruneDelay, Pace: s.pace, Clock: s.Clock}
	if stored.Latest.History == state.History { // the copies of another history may have other records
		round.Stored = stored.Latest.Copies()
	}
	sources := s.sources(ctx, admin, image, state.Topics)
	s.setLossRules(sources, image, round.Stored, state, done)
	present, err := logcopy.List(ctx, store, round.Prefix)
	if err != nil || len(sources)+len(present) == 0 {
		return nil, err
	}
	states := stored.Keys()
	named := func(key string) (map[topicpartition.Key]logcopy.Copy, error) {
		return backup.ReadCopies(ctx, store, key)
	}
	pruneErr := s.copies.Prune(ctx, round, present, states, named) // a failure must not stop the copying
	limited, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	copies, renewErr := s.copies.Renew(limited, round, present, sources)
	nameCopies(state, image, copies)
	if renewErr == nil {
		s.copies.withheldSinceMs = 0
		return pruneErr, nil
	}
	renewErr = explain(renewErr)
	if s.withhold() {
		return nil, renewErr
	}
	s.copies.withheldSinceMs = s.Clock.NowMs()
	return renewErr, nil
}

// setLossRules tells the copier what to do if a log lacks records that its stored copy has. A mirror discards
// records on purpose; after any other loss, the copy may be all that is left of them.
func (s *Service) setLossRules(sources []logcopy.Source, image *metadata.Image, stored map[topicpartition.Key]logcopy.Copy, state *backup.State, done settled) {
	cuts := cutsIn(image)
	for i, source := range sources {
		log := plan.CopiedLog{Stored: stored[source.Key], Mark: markOf(image, source.Name), GivenUp: done.copies[source.Key]}
		log.Rewind = s.Truncations.lastOf(source.TopicID, source.Index)
		log.LastCut = cuts[topicpartition.Key{TopicID: source.TopicID, Index: source.Index}]
		// A partition that has not responded has its end from before the loss.
		if ends := state.Ends[source.TopicID]; int(source.Index) < len(ends) && ends[source.Index].LeaderEpoch == int32(source.LeaderEpoch) {
			log.EndOffset = ends[source.Index].Offset
		}
		sources[i].OnLoss = log.OnLoss()
	}
}

// nameCopies puts each copy in its topic of the state.
func nameCopies(state *backup.State, image *metadata.Image, copies map[topicpartition.Key]logcopy.Copy) {
	for i, t := range state.Topics {
		for index := range t.Partitions {
			if c, has := copies[topicpartition.Key{TopicID: t.ID, Index: index}]; has {
				c.Writable = markOf(image, t.Name).Mirror == ""
				state.Topics[i].Copies = append(state.Topics[i].Copies, c)
			}
		}
	}
}

// withhold reports whether a state with a copy that is behind is better not stored. One is stored after
// each interval of failures, or an offline partition would stop the backup of everything. Most failures
// end sooner, like an election.
func (s *Service) withhold() bool {
	nowMs := s.Clock.NowMs()
	s.copies.withheldSinceMs = cmp.Or(s.copies.withheldSinceMs, nowMs)
	return nowMs-s.copies.withheldSinceMs < s.Config().StateUploadIntervalMs()
}

func anyBehind(state *backup.State) bool {
	return slices.ContainsFunc(state.Topics, func(t backup.Topic) bool {
		return slices.ContainsFunc(t.Copies, func(c logcopy.Copy) bool { return c.Behind })
	})
}

// explain adds the next step to the reason for which a copy is behind.
func explain(behind error) error {
	switch {
	case errors.Is(behind, logcopy.ErrLost):
		return fmt.Errorf("copy %w, so the backup stays as it is: run `sluice restore TOPIC` before any write or, to give those records up, "+
			"set %s=false on the topic until this error has gone", behind, config.BackupKey)
	case errors.Is(behind, context.DeadlineExceeded):
		return fmt.Errorf("copy %w; the next backup continues", behind)
	}
	return fmt.Errorf("copy %w", behind)
}

func (s *Service) pace(ctx context.Context, bytes int64) error {
	err := s.Tiered.Pace(ctx, bytes)
	if err == nil {
		s.copies.bytes.Add(bytes)
	}
	return err
}

// sources returns the partitions to copy, each with the way to its leader.
func (s *Service) sources(ctx context.Context, admin *kadm.Client, image *metadata.Image, topics []backup.Topic) (sources []logcopy.Source) {
	var all kadm.TopicsSet
	topics = slices.DeleteFunc(slices.Clone(topics), func(t backup.Topic) bool { return !s.Config().CopiesToBackup(topicConfigs(image, t.Name)) })
	for _, t := range topics {
		for index := range t.Partitions {
			all.Add(t.Name, index)
		}
	}
	if len(all) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	dirs, _ := admin.DescribeAllLogDirs(ctx, all) // without its log's size, a copy only shrinks later
	for _, t := range topics {
		registered, _ := image.TopicByID(t.ID)
		for index, p := range registered.Partitions {
			source := logcopy.Source{TopicID: t.ID, Index: int32(index), Name: t.Name, LeaderEpoch: p.LeaderEpoch, LogBytes: -1}
			if log, described := dirs[int32(p.Leader)].LookupPartition(t.Name, int32(index)); described {
				source.LogBytes = log.Size
			}
			source.Request = func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
				if p.Leader == metadata.NoBroker {
					return nil, kerr.LeaderNotAvailable
				}
				return s.Brokers.Request(ctx, p.Leader, request)
			}
			sources = append(sources, source)
		}
	}
	return sources
}
