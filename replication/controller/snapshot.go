package controller

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

const (
	checkpointSuffix = ".checkpoint"
	partSuffix       = ".part" // of an incomplete snapshot
	// oldBootstrapFile is where Kafka before 4.4 put the bootstrap records, in the metadata log directory.
	oldBootstrapFile = "bootstrap.checkpoint"
	// maxSnapshotBytes limits the size of a snapshot in memory, far above that of ten million partitions.
	maxSnapshotBytes = 2 << 30
)

// snapshotName returns a snapshot's file name. The snapshot at offset 0 holds the bootstrap
// records.
func snapshotName(id quorum.SnapshotID) string {
	return fmt.Sprintf("%020d-%010d%s", id.EndOffset, id.Epoch, checkpointSuffix)
}

func parseSnapshotName(name string) (quorum.SnapshotID, bool) {
	base, found := strings.CutSuffix(name, checkpointSuffix)
	end, epoch, cut := strings.Cut(base, "-")
	if !found || !cut || len(end) != 20 || len(epoch) != 10 {
		return quorum.SnapshotID{}, false
	}
	endOffset, err := strconv.ParseInt(end, 10, 64)
	number, err2 := strconv.ParseInt(epoch, 10, 32)
	if err != nil || err2 != nil || endOffset < 0 || number < 0 {
		return quorum.SnapshotID{}, false
	}
	return quorum.SnapshotID{EndOffset: endOffset, Epoch: record.LeaderEpoch(number)}, true
}

// A snapshotContent describes a snapshot apart from its metadata records.
type snapshotContent struct {
	bytes           int64
	lastTimestampMs int64 // of the records that it contains
	controls        []record.Control
}

// readSnapshot calls each with every metadata record of a snapshot file.
func readSnapshot(fsys vfs.FS, path string, each func(logrecord.ClusterRecord) error) (content snapshotContent, err error) {
	bytes, err := checkpoint.ReadFile(fsys, path, maxSnapshotBytes)
	if err != nil {
		return content, err
	}
	content.bytes = int64(len(bytes))
	header, footer := false, false
	for len(bytes) > 0 {
		b, rest, err := record.Split(bytes)
		if err != nil {
			return content, fmt.Errorf("snapshot %s: %w", path, err)
		}
		if bytes = rest; !b.ValidCRC() {
			return content, fmt.Errorf("snapshot %s: the batch at offset %d has a wrong checksum", path, b.BaseOffset())
		}
		if footer {
			return content, fmt.Errorf("snapshot %s: there are records after its footer", path)
		}
		if b.IsControl() {
			controls, err := controlsOf(b)
			if err != nil {
				return content, fmt.Errorf("snapshot %s: %w", path, err)
			}
			for _, control := range controls {
				switch r := control.(type) {
				case record.SnapshotHeader:
					header, content.lastTimestampMs = true, r.LastContainedLogTimestampMs
				case record.SnapshotFooter:
					footer = true
				}
			}
			content.controls = append(content.controls, controls...)
			continue
		}
		for r, err := range b.Records(maxBatchBytes) {
			if err != nil {
				return content, fmt.Errorf("snapshot %s: %w", path, err)
			}
			value, err := logrecord.ParseCluster(r.Value)
			if err != nil {
				return content, fmt.Errorf("snapshot %s: offset %d: %w", path, r.Offset, err)
			}
			if err := each(value); err != nil {
				return content, fmt.Errorf("snapshot %s: %w", path, err)
			}
		}
	}
	if !header || !footer {
		return content, fmt.Errorf("snapshot %s is truncated: it has no header or no footer", path)
	}
	return content, nil
}

// loadedSnapshot is the part of a snapshot that the machine does not hold.
type loadedSnapshot struct {
	bytes           int64
	lastTimestampMs int64
	state           quorum.LogState // its Voters and Versions only
}

// loadSnapshot replays a snapshot into an empty machine. machine is nil to skip the records, as for
// the bootstrap snapshot, whose records are appended to the log first.
func loadSnapshot(fsys vfs.FS, path string, id quorum.SnapshotID, machine *metadata.Machine) (loaded loadedSnapshot, err error) {
	content, err := readSnapshot(fsys, path, func(r logrecord.ClusterRecord) error {
		if machine == nil {
			return nil
		}
		return machine.ReplaySnapshot(id.EndOffset, r)
	})
	if err != nil {
		return loaded, err
	}
	loaded.bytes, loaded.lastTimestampMs = content.bytes, content.lastTimestampMs
	for _, control := range content.controls { // all take effect at the snapshot's last offset
		if err := addControls(&loaded.state, id.EndOffset-1, []record.Control{control}); err != nil {
			return loaded, fmt.Errorf("snapshot %s: %w", path, err)
		}
	}
	if machine != nil {
		machine.SkipTo(id.EndOffset - 1)
	}
	return loaded, nil
}

// bootstrapRecords reads the records written by Format. It returns nil if there are none, as on
// broker-only nodes.
func (c *Controller) bootstrapRecords() ([]logrecord.ClusterRecord, error) {
	for _, path := range []string{c.dir + "/" + snapshotName(quorum.SnapshotID{}), c.options.Dir + "/" + oldBootstrapFile} {
		var records []logrecord.ClusterRecord
		_, err := readSnapshot(c.options.FS, path, func(r logrecord.ClusterRecord) error {
			records = append(records, r)
			return nil
		})
		if err == nil {
			return records, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return nil, nil
}

// A snapshotWriter builds the content of a snapshot file as Kafka writes it: a control batch with
// the header and the voters, batches of records, and a footer.
type snapshotWriter struct {
	epoch   record.LeaderEpoch
	nowMs   int64
	offset  int64
	out     []byte
	pending []record.Record
	bytes   int // of pending
	err     error
}

// Bounds of one batch in a snapshot.
const (
	maxSnapshotBatchRecords = 1024
	maxSnapshotBatchBytes   = 1 << 20
)

// newSnapshotWriter starts a snapshot. It writes the version record if kraftVersion is at least 1,
// followed by the voters if there are any (a joining node has none).
func newSnapshotWriter(epoch record.LeaderEpoch, kraftVersion int16, voters quorum.VoterSet, lastContainedLogTimestampMs, nowMs int64) *snapshotWriter {
	w := &snapshotWriter{epoch: epoch, nowMs: nowMs}
	controls := []record.Control{record.SnapshotHeader{LastContainedLogTimestampMs: lastContainedLogTimestampMs}}
	if kraftVersion > 0 {
		controls = append(controls, record.KRaftVersion{KRaftVersion: kraftVersion})
		if len(voters) > 0 {
			controls = append(controls, record.Voters{Voters: voters})
		}
	}
	w.controls(controls...)
	return w
}

func (w *snapshotWriter) controls(controls ...record.Control) {
	records := make([]record.Record, len(controls))
	for i, control := range controls {
		records[i] = record.ControlRecord(control, w.nowMs)
	}
	w.batch(true, records)
}

func (w *snapshotWriter) batch(control bool, records []record.Record) {
	if len(records) == 0 || w.err != nil {
		return
	}
	o := record.Unattributed()
	o.Control, o.BaseOffset, o.LeaderEpoch = control, w.offset, w.epoch
	b, err := record.NewBuilder(o).Add(records...).Build()
	w.out, w.err, w.offset = append(w.out, b...), err, w.offset+int64(len(records))
}

func (w *snapshotWriter) add(r logrecord.ClusterRecord, version int16) {
	value := logrecord.AppendCluster(nil, r, version)
	w.pending = append(w.pending, record.Record{TimestampMs: w.nowMs, Value: value})
	w.bytes += len(value) + recordOverhead
	if w.bytes >= maxSnapshotBatchBytes || len(w.pending) >= maxSnapshotBatchRecords {
		w.flush()
	}
}

func (w *snapshotWriter) flush() {
	w.batch(false, w.pending)
	w.pending, w.bytes = w.pending[:0], 0
}

func (w *snapshotWriter) finish() ([]byte, error) {
	w.flush()
	w.controls(record.SnapshotFooter{})
	return w.out, w.err
}

// createPart creates a partial snapshot file, read-only as in Kafka.
func createPart(fsys vfs.FS, part string) (vfs.File, error) {
	f, err := fsys.OpenFile(part, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o444)
	if errors.Is(err, fs.ErrPermission) {
		// Remove the read-only leftover of an attempt that crashed.
		if err = fsys.Remove(part); err == nil {
			f, err = fsys.OpenFile(part, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o444)
		}
	}
	return f, err
}

// writeSnapshotFile writes a snapshot atomically and durably.
func writeSnapshotFile(fsys vfs.FS, dir string, id quorum.SnapshotID, content []byte) error {
	part := dir + "/" + snapshotName(id) + partSuffix
	f, err := createPart(fsys, part)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(content, 0); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		_ = fsys.Remove(part) // best effort; the next start retries
		return err
	}
	return putSnapshotInPlace(fsys, dir, id)
}

func putSnapshotInPlace(fsys vfs.FS, dir string, id quorum.SnapshotID) error {
	path := dir + "/" + snapshotName(id)
	if err := fsys.Rename(path+partSuffix, path); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}
