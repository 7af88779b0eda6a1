package coordinator

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

// A loaded is the outcome of reading the log.
type loaded[M Machine] struct {
	machine M
	next    int64 // the log end offset
	records int
	took    time.Duration
	err     error
}

// load replays the log on a new goroutine. An empty log loads immediately.
func (s *shard[M]) load() {
	start, end, _ := s.log.Offsets()
	if start >= end {
		s.post(event[M]{kind: loadedEvent, loaded: loaded[M]{machine: s.rt.options.New(s.partition), next: end}})
		return
	}
	go func() {
		s.rt.loads <- struct{}{}
		defer func() { <-s.rt.loads }()
		began := time.Now()
		l := s.readLog()
		l.took = time.Since(began)
		s.post(event[M]{kind: loadedEvent, loaded: l})
	}()
}

// readLog replays the whole log into a new machine.
func (s *shard[M]) readLog() loaded[M] {
	l := loaded[M]{machine: s.rt.options.New(s.partition)}
	start, end, _ := s.log.Offsets()
	for l.next = start; l.next < end; _, end, _ = s.log.Offsets() {
		b, err := s.log.Read(l.next, s.rt.options.LoadBytes)
		if err != nil {
			l.err = fmt.Errorf("read at offset %d of %d: %w", l.next, end, err)
			return l
		}
		if len(b) == 0 {
			l.next = end // compaction has removed the rest
			continue
		}
		from := l.next
		for len(b) > 0 {
			first, rest, err := record.Split(b)
			if corrupt, ok := errors.AsType[*record.Corrupt](err); ok && corrupt.Incomplete && l.next > from {
				break // the next read returns the complete batch
			}
			if err == nil && !first.ValidCRC() {
				err = errors.New("checksum does not match")
			}
			if err == nil {
				err = s.replay(&l, first)
			}
			if err != nil {
				l.err = fmt.Errorf("batch at offset %d: %w", l.next, err)
				return l
			}
			l.next = max(l.next, first.NextOffset())
			b = rest
		}
	}
	return l
}

func (s *shard[M]) replay(l *loaded[M], b record.Batch) error {
	producer := machine.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}
	for r, err := range b.Records(maxLoadedBatch) {
		if err != nil {
			return err
		}
		if r.Offset < l.next {
			continue // precedes the requested offset
		}
		l.records++
		if b.IsControl() {
			if err := replayControl(l.machine, producer, r); err != nil {
				return err
			}
			continue
		}
		parsed, err := l.machine.Parse(r.Key, r.Value)
		switch {
		case errors.Is(err, machine.ErrUnknownRecord):
			s.logger.Warn("skipped a record of an unknown type, perhaps of a newer version", zap.Int64("offset", r.Offset), zap.Error(err))
		case err != nil:
			// Skipping it would restore an older state, such as a transaction that has since ended.
			return fmt.Errorf("record at offset %d: %w", r.Offset, err)
		default:
			l.machine.Replay(r.Offset, producer, parsed)
		}
	}
	return nil
}

// replayControl applies a transaction marker and ignores other control records.
func replayControl[M Machine](m M, p machine.Producer, r record.Record) error {
	c, err := record.ParseControl(r)
	if err != nil {
		return err
	}
	if marker, ok := c.(record.EndTxnMarker); ok {
		m.ReplayEndTxn(p, marker.Commit)
	}
	return nil
}

// finishLoad activates the loaded machine, or handles the failure.
func (s *shard[M]) finishLoad(l loaded[M], nowMs int64) {
	if s.state != stateLoading {
		return
	}
	switch {
	case l.err == nil:
		s.state, s.machine, s.next = stateActive, l.machine, l.next
		s.loadBackoffMs = 0
		s.rt.countLoad(l.took)
		if l.records > 0 {
			s.logger.Info("loaded the coordinator's state", zap.Int("records", l.records), zap.Duration("took", l.took))
		}
		s.stageOwn(s.machine.Loaded(nowMs), nowMs)
	case errors.Is(l.err, kerr.NotLeaderForPartition):
		s.state = stateFailed
		s.logger.Info("lost leadership while loading coordinator state", zap.Error(l.err))
	default:
		s.retryLoad(l.err, nowMs)
	}
	waited := s.deferred
	s.deferred = nil
	for i := range waited {
		s.handle(&waited[i], nowMs)
	}
}

// retryLoad schedules another load, since the replica may be repaired in the meantime. The shard
// stays in stateLoading: requests get COORDINATOR_LOAD_IN_PROGRESS and SubmitAll operations wait.
func (s *shard[M]) retryLoad(cause error, nowMs int64) {
	s.loadBackoffMs = min(max(2*s.loadBackoffMs, minLoadBackoffMs), maxLoadBackoffMs)
	s.loadAtMs = nowMs + s.loadBackoffMs
	s.logger.Error("failed to load coordinator state; the partition is unavailable until a retry succeeds",
		zap.Error(fmt.Errorf("%s-%d: %w", s.rt.options.Topic, s.partition, cause)), zap.Int64("retry_ms", s.loadBackoffMs))
}
