package afterloss

// A takeover is the only evidence that an offset is stale, and new records hide it from the next one. A
// broker may stop before the coordinators have answered, so it remembers its takeovers until then.

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"path"
	"slices"
	"time"

	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
)

// TakeoversFile is the name of OffsetOptions.File in a log directory. See docs/reference/formats.
const TakeoversFile = "sluice-takeovers"

const maxFileBytes = 256 << 20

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

// remember brings the file up to date. A full or failed disk has findings of its own, and must not delay
// the report.
func (s *Offsets) remember() {
	if s.unsaved.Swap(false) && s.save(s.allDue()) != nil {
		s.unsaved.Store(true)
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
		err := s.o.FS.Remove(s.o.File)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		// A file that a power failure brought back would start the check again.
		return cmp.Or(err, s.o.FS.SyncDir(path.Dir(s.o.File)))
	}
	slices.SortFunc(stored, func(a, b storedTakeover) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.LeaderEpoch, b.LeaderEpoch))
	})
	content, _ := json.Marshal(stored) // cannot fail for these types
	return checkpoint.WriteFile(s.o.FS, s.o.File, append(content, '\n'))
}
