package afterloss

// A takeover is the only evidence that an offset is stale, and new records hide it from the next one. So a
// broker remembers its takeovers across restarts: it may stop before a coordinator has answered, and a
// second power failure may cost the coordinator the offsets that it has just lowered.

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"time"

	"sluice/internal/contract/topicpartition"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
)

// TakeoversFile is the name of OffsetOptions.File in a log directory. See docs/reference/formats.
const TakeoversFile = "sluice-takeovers"

const (
	// rememberedFor is how long a reported takeover stays. An operating system writes its cache much sooner.
	rememberedFor = 5 * time.Minute
	maxFileBytes  = 256 << 20
)

// storedTakeover is an element of the file's JSON list.
type storedTakeover struct {
	Topic       string             `json:"topic"`
	TopicID     uuid.UUID          `json:"topic_id"`
	Partition   int32              `json:"partition"`
	LeaderEpoch record.LeaderEpoch `json:"leader_epoch"`
	LastEpoch   record.LeaderEpoch `json:"last_epoch"`
	EndOffset   int64              `json:"end_offset"`
	AtMs        int64              `json:"at_ms"`
}

// load makes the takeovers of earlier runs due again. A damaged file has none.
func (s *Offsets) load() {
	var stored []storedTakeover
	content, err := checkpoint.ReadFile(s.o.FS, s.o.File, maxFileBytes)
	if err != nil || json.Unmarshal(content, &stored) != nil {
		return
	}
	s.unsaved.Store(true) // so that a takeover which is left out below cannot return at a later start
	now, nowMs := s.o.Clock.Elapsed(), s.o.NowMs()
	for _, t := range stored {
		// After the clock was set back, the commits of new records would look older than the takeover.
		if t.AtMs > nowMs || t.EndOffset < 0 {
			continue
		}
		at := now - time.Duration(nowMs-t.AtMs)*time.Millisecond
		s.add(&takeover{
			term: term{topicpartition.Of(t.Topic, t.Partition), t.TopicID, t.LeaderEpoch}, at: at, atMs: t.AtMs, lastEpoch: t.LastEpoch, endOffset: t.EndOffset,
		})
	}
}

// save replaces the file by one with the takeovers, or removes it.
func (s *Offsets) save(all []*takeover) error {
	var stored []storedTakeover
	for _, t := range all {
		if !t.repeated {
			stored = append(stored, storedTakeover{t.Topic, t.topicID, t.Partition, t.leaderEpoch, t.lastEpoch, t.endOffset, t.atMs})
		}
	}
	if len(stored) == 0 {
		if err := s.o.FS.Remove(s.o.File); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	slices.SortFunc(stored, func(a, b storedTakeover) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.LeaderEpoch, b.LeaderEpoch))
	})
	content, _ := json.Marshal(stored) // cannot fail for these types
	return checkpoint.WriteFile(s.o.FS, s.o.File, append(content, '\n'))
}
