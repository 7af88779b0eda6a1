package restore

// One backup of the cluster. It reads the previous state from the store, so it sees what another broker has
// stored or pruned, and what has been lost.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore/plan"
	"sluice/addon/bucket/term"
	"sluice/addon/bucket/tier"
	"sluice/broker/peer/topiclog"
	"sluice/internal/progress"
	"sluice/protocol/uuid"
)

// errOvertaken fails a backup that has not seen the newest state. The next one keeps its copies.
var errOvertaken = errors.New("another broker has stored a state during this backup")

// knownStates is what a broker remembers of the stored states from one backup to the next.
// Service.backupLock guards it.
type knownStates struct {
	backup.Pruner
	// latest is the key of the newest state that this broker knows, and seenAt when it first did, on Options.Clock.
	latest string
	seenAt time.Duration
}

// since returns how long the broker has known a state.
func (k *knownStates) since(key string, now time.Duration) time.Duration {
	if key != k.latest || key == "" {
		k.latest = key
		k.seenAt = now
	}
	return now - k.seenAt
}

// backUp stores the cluster's state, unless the store has it, and returns it. The caller holds backupLock.
// Anything that cannot be read fails the backup, because a restore would take its absence for a deletion.
func (s *Service) backUp(ctx context.Context, done settled) (*backup.State, error) {
	ctx, cancel := progress.WithTimeout(ctx, backupTimeout)
	defer cancel()
	// The time precedes the metadata, so that a topic which the state lacks has only later uploads.
	nowMs := s.Clock.NowMs()
	// A broker that is cut off from the controller stops here, and does not store its old metadata as new.
	if err := s.Tiered.Renew(ctx); err != nil {
		return nil, err
	}
	own, claim, store := tier.Generation(s.Image()), s.Tiered.Claim(), s.Tiered.Store()
	stored, err := backup.ReadStored(ctx, store, own)
	if err != nil {
		return nil, err
	}
	withSegments, err := s.storedTopics(ctx, stored.Latest, claim.History)
	if err != nil {
		return nil, err
	}
	image := s.Image()
	state, stampedAt := stateOf(image), s.Clock.Elapsed()
	if err := s.leaveOutUnfinished(ctx, &state, stored.Latest); err != nil {
		return nil, err
	}
	if withSegments != nil {
		state.NoteStrays(withSegments)
	}
	state.Stamp(stored, claim.Number, nowMs, s.states.since(stored.Key, stampedAt).Milliseconds())
	if stored.Latest.Term == 0 {
		highest, err := backup.HighestTerm(ctx, store)
		if err != nil {
			return nil, err
		}
		state.Term = max(state.Term, highest+1) // or a predecessor's states would hide this cluster's
	}
	state.History = claim.History
	state.MetadataOffset = image.Offset()
	state.Defaults, state.BuiltInRetention = topicDefaults(s.Config()), s.Config().RetentionIsBuiltIn(nil)
	state.NoteDeletions(stored.Latest, stored.Key, time.UnixMilli(nowMs), time.Duration(s.Config().Remote().DeleteGraceMs)*time.Millisecond)
	if done.predecessor != nil {
		state.InheritDeletions(done.predecessor)
	}
	kafka, err := s.Client(ctx)
	if err != nil {
		return nil, err
	}
	defer kafka.Close()
	admin := kadm.NewClient(kafka)
	truncated, err := s.addContents(ctx, admin, &state, stored.Latest, done)
	if err != nil {
		return nil, err
	}
	copyErr, err := s.addCopies(ctx, admin, image, stored, &state, done)
	if anyBehind(&state) {
		state.CompleteMs = cmp.Or(stored.Latest.LastCompleteMs(), state.DateMs())
	}
	// After a truncation the state needs new ends, or every later deletion would count as a loss.
	if err != nil || stored.Has(state) && !truncated {
		return &state, cmp.Or(err, copyErr)
	}
	if err := s.put(ctx, own, claim, stored, state); err != nil {
		return nil, err
	}
	s.states.since(backup.StateKey(own, state.TakenMs), stampedAt)
	return &state, cmp.Or(s.prune(ctx, own, claim, &state), copyErr)
}

// storedTopics returns nil if the catalog cannot be read, which must not stop the backup of everything else.
func (s *Service) storedTopics(ctx context.Context, previous *backup.State, history string) (map[string]bool, error) {
	bounded, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	known, unreadable := s.Tiered.AllSegments(bounded)
	if unreadable != nil {
		return nil, ctx.Err()
	}
	return backup.StoredTopics(ctx, s.Tiered.Store(), previous, history, known)
}

func (s *Service) put(ctx context.Context, own uuid.UUID, claim term.Claim, stored backup.Stored, state backup.State) error {
	store := s.Tiered.Store()
	if len(state.Copies()) > 0 { // copying may have taken minutes since the backup's first check
		if err := s.Tiered.CheckOwner(ctx); err != nil {
			return err
		}
	}
	// A state that another broker has stored meanwhile may be newer, whichever has the higher key.
	current, err := backup.ReadStored(ctx, store, own)
	if err != nil {
		return err
	}
	if current.TakenMs() > stored.TakenMs() {
		return errOvertaken
	}
	if claim.Held { // first, or a successor could take this state for a whole one
		if err := backup.Restoring.Set(ctx, store, own, ""); err != nil {
			return err
		}
	}
	return backup.PutState(ctx, store, own, state)
}

func (s *Service) prune(ctx context.Context, own uuid.UUID, claim term.Claim, newest *backup.State) error {
	if !claim.Held { // the confirmation has given up what an unfinished repair lacks
		if err := backup.EndRepair(ctx, s.Tiered.Store(), own); err != nil {
			return err
		}
	}
	return s.states.Prune(ctx, s.Tiered.Store(), own, newest, time.Duration(s.Config().StateHistoryMs())*time.Millisecond)
}

// addContents adds the offsets, groups and schemas. truncated means that an internal topic has lost records
// since the latest state.
func (s *Service) addContents(ctx context.Context, admin *kadm.Client, state, latest *backup.State, done settled) (truncated bool, err error) {
	previous := latest
	if latest.History != state.History { // the cluster continues with its own records
		previous = &backup.State{}
	}
	addOffsets(ctx, admin, state.Topics, previous.Topics)
	if latest.Lost != nil { // a fork brings back nothing of that
		previous = latest
	}
	state.Groups, err = readGroups(ctx, admin, previous.Groups)
	if err != nil {
		return false, fmt.Errorf("read the offsets of groups: %w", err)
	}
	head, err := s.Schemas.Head(ctx)
	if err != nil {
		return false, fmt.Errorf("copy the schemas: %w", err)
	}
	// The ends follow the groups, so that they include each group's output, and the check follows both.
	image := s.Image()
	state.Ends = s.readEnds(ctx, image, state, previous)
	logs := s.checkInternalLogs(ctx, image, previous)
	if err := logs.KeepLostGroups(state, done.groups); err != nil {
		return false, err
	}
	logs.KeepOffsetsOfDeleted(state)
	plan.KeepRefused(state, done.refused)
	if err := s.addSchemas(ctx, state, logs, head, done); err != nil {
		return false, fmt.Errorf("copy the schemas: %w", err)
	}
	return logs.AnyTruncated(), nil
}

// addSchemas names the schemas of the previous state if they are current and still in the store, and
// otherwise stores them.
func (s *Service) addSchemas(ctx context.Context, state *backup.State, logs plan.InternalLogs, head topiclog.Head, done settled) (err error) {
	var merged *plan.Merged
	if !done.schemas {
		merged, err = s.keepLostSchemas(ctx, state, logs, head)
	}
	if err != nil || merged == nil && head.End == 0 {
		return err
	}
	previous := logs.State
	state.SchemasAt = backup.SchemasVersion{Topic: head.Topic, End: head.End}
	if state.SchemasAt == previous.SchemasAt && lostSchemas(state) == lostSchemas(previous) && !logs.AnyTruncated() {
		state.Schemas = previous.Schemas
		if exists, err := backup.Exists(ctx, s.Tiered.Store(), previous.Schemas); exists || err != nil {
			return err
		}
	}
	if merged == nil {
		merged = &plan.Merged{}
		merged.Records, err = readSchemas(ctx, s.Schemas, head)
	}
	if err == nil {
		state.Schemas, err = backup.PutSchemas(ctx, s.Tiered.Store(), tier.Generation(s.Image()), state.TakenMs, merged.Records)
	}
	return err
}

func lostSchemas(state *backup.State) string { return cmp.Or(state.Lost, &backup.Lost{}).Schemas }
