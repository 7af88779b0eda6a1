package scrub

import (
	"context"
	"errors"
	"io/fs"
	"path"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/protocol/record"
	"sluice/replication/partition"
	"sluice/storage/batchscan"
	"sluice/storage/checkpoint"
)

// An operator may run `sluice repair` on one replica of a compacted log, although another has the records. A lost
// tombstone or value would then change a key for good, on this replica alone. So the scrubber asks the other
// replicas, and resynchronizes the log with one that has them.

func givenUpPath(r Replica) string {
	return path.Join(path.Dir(r.Log().ActiveFile()), batchscan.GivenUpFile)
}

// givenUp returns the ranges that `sluice repair` has removed from a compacted, replicated log.
func (s *Scrubber) givenUp(r Replica) []batchscan.Offsets {
	if _, due := r.ComparesWith(); !due {
		return nil
	}
	content, _ := checkpoint.ReadFile(s.options.FS, givenUpPath(r), checkpoint.MaxBytes) // or a comparison reports the loss
	return batchscan.ParseGivenUp(content)
}

// restoreGivenUp reports whether the incident's given-up records are restored, or lost on every replica.
func (s *Scrubber) restoreGivenUp(ctx context.Context, in *incident) (done bool) {
	r := in.replica
	peers := s.peersOf(r, partition.ReadCommitted)
	done = len(peers) == len(r.Assignment())-1 // a replica that is down may have them
	for _, peer := range peers {
		restored, err := s.restoreFrom(ctx, in, peer)
		if restored {
			s.logger(r).Info("restored the records that `sluice repair` had removed, from another replica")
			done = true
			break
		}
		done = done && err == nil
	}
	if !done {
		return false
	}
	if err := s.options.FS.Remove(givenUpPath(r)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.logger(r).Warn("failed to remove a file; the next start asks the other replicas again", zap.Error(err))
	}
	return true
}

// restoreFrom resynchronizes the log with a peer, if that has any of the given-up records.
func (s *Scrubber) restoreFrom(ctx context.Context, in *incident, peer source) (restored bool, _ error) {
	if has, err := s.hasRecords(ctx, in, peer); !has {
		return false, err
	}
	in.replica.Resign(ErrDamaged) // which also suspends the cleaner
	if err := in.replica.ResetCleaner(); err != nil {
		return false, err
	}
	err := s.resynchronizeFrom(ctx, in, []source{peer})
	return err == nil, err
}

// hasRecords reports whether a peer has a healthy record in one of the incident's given-up ranges.
func (s *Scrubber) hasRecords(ctx context.Context, in *incident, peer source) (has bool, _ error) {
	c := copier{log: in.replica.Log(), scanner: &s.scanner, sources: []source{peer}, gaps: true}
	for _, o := range in.givenUp {
		err := c.copy(ctx, o.First, min(o.End, c.log.LogEndOffset()), func(batches []byte) error {
			for rest := batches; len(rest) > 0; rest = rest[record.SizeOf(rest):] {
				has = has || record.Batch(rest).Count() > 0
			}
			return nil
		})
		lacks := errors.Is(err, kerr.CorruptMessage) || errors.Is(err, errBadBatches) || errors.Is(err, kerr.OffsetOutOfRange)
		if err != nil && !lacks {
			return false, err
		}
	}
	return has, nil
}
