package controller

import (
	"fmt"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
)

// readBytes is how much of the log is read at a time.
const readBytes = 1 << 20

// eachBatch calls f for each batch from one offset up to another, exclusive.
func (c *Controller) eachBatch(from, to int64, f func(record.Batch) error) error {
	for at := from; at < to; {
		bytes, err := c.read(at, readBytes, to)
		if err != nil {
			return err
		}
		before := at
		for len(bytes) >= record.HeaderBytes && record.SizeOf(bytes) <= int64(len(bytes)) {
			b, rest, err := record.Split(bytes)
			if err != nil {
				return fmt.Errorf("after offset %d: %w", at-1, err)
			}
			if bytes = rest; b.NextOffset() <= at {
				continue
			}
			if err := f(b); err != nil {
				return err
			}
			at = b.NextOffset()
		}
		if at == before {
			return fmt.Errorf("no complete batch at offset %d; the log should reach offset %d", at, to)
		}
	}
	return nil
}

// read returns log bytes starting with the complete batch that contains from.
func (c *Controller) read(from int64, maxBytes int, end int64) ([]byte, error) {
	s, err := c.partition.Read(from, maxBytes, true, end)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	if s.Bytes == 0 {
		return nil, fmt.Errorf("no data at offset %d; the log should reach offset %d", from, end)
	}
	bytes := make([]byte, s.Bytes)
	if _, err := s.File.ReadAt(bytes, s.Position); err != nil {
		return nil, err
	}
	return bytes, nil
}

// scan fills state with the log's offsets and epochs, and the voter sets and versions after the
// snapshot.
func (c *Controller) scan(state *quorum.LogState) error {
	state.StartOffset, state.EndOffset = c.partition.LogStartOffset(), c.partition.LogEndOffset()
	return c.eachBatch(state.StartOffset, state.EndOffset, func(b record.Batch) error {
		if e := b.LeaderEpoch(); len(state.Epochs) == 0 || state.Epochs[len(state.Epochs)-1].Epoch < e {
			state.Epochs = append(state.Epochs, quorum.EpochStart{Epoch: e, StartOffset: b.BaseOffset()})
		}
		c.snapshots.newBytes += int64(len(b))
		if !b.IsControl() || b.BaseOffset() < c.machine.NextOffset() {
			return nil
		}
		controls, err := controlsOf(b)
		if err != nil {
			return err
		}
		return addControls(state, b.BaseOffset(), controls)
	})
}

// addControls adds the voter sets and versions of consecutive control records to state.
func addControls(state *quorum.LogState, offset int64, controls []record.Control) error {
	for _, control := range controls {
		switch r := control.(type) {
		case record.KRaftVersion:
			if r.KRaftVersion > quorum.MaxKRaftVersion {
				return fmt.Errorf("offset %d: kraft.version %d is not known", offset, r.KRaftVersion)
			}
			state.Versions = append(state.Versions, quorum.VersionAt{Offset: offset, KRaftVersion: r.KRaftVersion})
		case record.Voters:
			set, err := quorum.NewVoterSet(r.Voters)
			if err != nil {
				return fmt.Errorf("offset %d: %w", offset, err)
			}
			state.Voters = append(state.Voters, quorum.VotersAt{Offset: offset, Voters: set})
		}
		offset++
	}
	return nil
}

func controlsOf(b record.Batch) (controls []record.Control, err error) {
	for r, err := range b.Records(maxBatchBytes) {
		if err != nil {
			return nil, fmt.Errorf("control batch at offset %d: %w", b.BaseOffset(), err)
		}
		control, err := record.ParseControl(r)
		if err != nil {
			return nil, fmt.Errorf("offset %d: %w", r.Offset, err)
		}
		controls = append(controls, control)
	}
	return controls, nil
}

// replayTo replays committed records into the machine and publishes the result.
func (c *Controller) replayTo(highWatermark int64) error {
	if highWatermark <= c.machine.NextOffset() {
		return nil
	}
	if err := c.eachBatch(c.machine.NextOffset(), highWatermark, c.replayBatch); err != nil {
		return err
	}
	d := c.machine.Publish(metadata.BrokerID(c.core.LeaderID()))
	c.published(d, c.machine.Save())
	return nil
}

func (c *Controller) replayBatch(b record.Batch) error {
	if !b.IsControl() {
		next := c.machine.NextOffset()
		for r, err := range b.Records(maxBatchBytes) {
			if err != nil {
				return fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
			}
			if r.Offset < next {
				continue
			}
			value, err := logrecord.ParseCluster(r.Value)
			if err != nil {
				return fmt.Errorf("offset %d: %w", r.Offset, err)
			}
			if err := c.machine.Replay(r.Offset, value); err != nil {
				return err
			}
			if removal, is := value.(*logrecord.RemoveTopicRecord); is {
				c.deleted.add(removal.TopicID)
			}
		}
	}
	c.machine.SkipTo(b.LastOffset())
	c.snapshots.lastTimestampMs = max(c.snapshots.lastTimestampMs, b.MaxTimestamp())
	if !b.IsControl() { // an election is no change
		c.downtime.noteChange(b.MaxTimestamp())
	}
	return nil
}
