// Package dump prints and verifies the files of a data directory written by Sluice or Apache Kafka:
// log segments, indexes, snapshots and checkpoints. It never modifies them.
//
// Output is one "kind name=value …" line per batch, record, index entry or property. Corruption is
// reported in place, after the readable data before it. Verify checks logs concurrently and reports
// them in directory order.
package dump

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"slices"
	"strings"

	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Options control the output.
type Options struct {
	// Records prints the records in each batch too.
	Records bool
	// Topic selects the record decoder. If empty, it comes from the directory name.
	Topic string
	// ShownBytes limits the printed bytes of a key, value or header; 0 means no limit.
	ShownBytes int
	// MaxDecompressedBytes limits a batch's decompressed size; 0 selects the broker's limit.
	MaxDecompressedBytes int
}

// Damaged is the error for a corrupt file.
type Damaged struct {
	Path   string
	Places int    // number of faults
	First  string // position and description of the first fault
	more   []string
}

// maxListedFaults limits the faults listed per file.
const maxListedFaults = 20

func (e *Damaged) Error() string {
	if e.Places == 1 {
		return fmt.Sprintf("%s is damaged at %s", e.Path, e.First)
	}
	return fmt.Sprintf("%s is damaged at %d places, the first at %s", e.Path, e.Places, e.First)
}

// format is one kind of file.
type format struct {
	name  string // shown to the user
	match func(base string) bool
	print func(p *printer) error
}

func suffix(s string) func(string) bool {
	return func(base string) bool { return strings.HasSuffix(base, s) }
}

func exactly(names ...string) func(string) bool {
	return func(base string) bool { return slices.Contains(names, base) }
}

// formats lists the files that are known; the first match counts.
func formats() []format {
	return []format{
		{"*" + segment.LogSuffix, suffix(segment.LogSuffix), (*printer).log},
		{"*" + segment.OffsetSuffix, suffix(segment.OffsetSuffix), (*printer).offsetIndex},
		{"*" + segment.TimeSuffix, suffix(segment.TimeSuffix), (*printer).timeIndex},
		{"*" + segment.TxnSuffix, suffix(segment.TxnSuffix), (*printer).txnIndex},
		{"*" + segment.SnapshotSuffix, suffix(segment.SnapshotSuffix), (*printer).producers},
		{"*.checkpoint", suffix(".checkpoint"), (*printer).metadataSnapshot},
		{"leader-epoch-checkpoint", exactly("leader-epoch-checkpoint"), (*printer).leaderEpochs},
		{"*-offset-checkpoint", exactly(checkpoint.RecoveryPointFile, checkpoint.LogStartOffsetFile, checkpoint.HighWatermarkFile, checkpoint.CleanerOffsetFile), (*printer).offsets},
		{checkpoint.PartitionMetadataFile, exactly(checkpoint.PartitionMetadataFile), (*printer).partitionMetadata},
		{checkpoint.MetaPropertiesFile, exactly(checkpoint.MetaPropertiesFile), (*printer).metaProperties},
		{checkpoint.CleanShutdownFile, exactly(checkpoint.CleanShutdownFile), (*printer).cleanShutdown},
		{"quorum-state", exactly("quorum-state"), (*printer).quorumState},
	}
}

// Names lists the files that can be printed, as patterns.
func Names() []string {
	var names []string
	for _, f := range formats() {
		names = append(names, f.name)
	}
	return names
}

// File prints the file at name, a slash path. The error is a *Damaged if the file is corrupt.
func File(out io.Writer, fsys vfs.FS, name string, o Options) error {
	info, err := fsys.Stat(name)
	if err != nil {
		return err
	}
	if info.IsDir() {
		return fmt.Errorf("%s is a directory: name a file in it, or check it with --verify", name)
	}
	base := path.Base(name)
	for _, s := range []string{segment.DeletedSuffix, segment.CleanedSuffix, segment.SwapSuffix, ".tmp", ".part"} {
		base = strings.TrimSuffix(base, s)
	}
	base = strings.TrimRight(base, "0123456789.") // compaction numbers the files that it replaces
	for _, f := range formats() {
		if !f.match(base) {
			continue
		}
		w := bufio.NewWriter(out)
		p := &printer{Writer: w, fs: fsys, path: name, base: base, o: o}
		err := p.done(f.print(p))
		return errors.Join(w.Flush(), err)
	}
	return fmt.Errorf("%s has an unrecognized file name; expected one of: %s", name, strings.Join(Names(), ", "))
}

// printer prints one file.
type printer struct {
	*bufio.Writer // keeps the first error, which Flush returns
	fs            vfs.FS
	path, base    string
	o             Options
	damaged       Damaged
}

func (p *printer) printf(format string, args ...any) { fmt.Fprintf(p.Writer, format+"\n", args...) }

// done combines the read error err with the recorded faults into the file's result.
func (p *printer) done(err error) error {
	if corrupt := (*checkpoint.Corrupt)(nil); errors.As(err, &corrupt) {
		place := wholeFile
		if corrupt.Line > 0 {
			place = fmt.Sprintf("line %d", corrupt.Line)
		}
		p.damage(place, "%s", corrupt.Reason)
		err = nil
	}
	if err == nil && p.damaged.Places > 0 {
		p.damaged.Path = p.path
		err = &p.damaged
	}
	return err
}

// wholeFile is the position of a fault that has no byte offset.
const wholeFile = "the file as a whole"

// damage records a fault without stopping.
func (p *printer) damage(place, format string, args ...any) {
	text := place + ": " + fmt.Sprintf(format, args...)
	p.printf("damaged at %s", text)
	p.damaged.Places++
	switch {
	case p.damaged.Places == 1:
		p.damaged.First = text
	case p.damaged.Places <= maxListedFaults:
		p.damaged.more = append(p.damaged.more, text)
	}
}

func (p *printer) damageAt(position int64, format string, args ...any) {
	p.damage(fmt.Sprintf("byte %d", position), format, args...)
}

// content reads the whole file. It is for indexes and producer snapshots.
func (p *printer) content() ([]byte, error) { return checkpoint.ReadFile(p.fs, p.path, math.MaxInt32) }

// baseOffset parses the offset in the file name; ok is false if there is none.
func (p *printer) baseOffset() (offset int64, ok bool) {
	offset, _, ok = segment.ParseFileName(p.base)
	return offset, ok
}

// topic returns the topic that the file belongs to.
func (p *printer) topic() string {
	if p.o.Topic != "" {
		return p.o.Topic
	}
	tp, _, err := logdir.ParseDirName(path.Base(path.Dir(p.path)))
	if err != nil {
		return ""
	}
	return tp.Topic
}

func (p *printer) maxDecompressedBytes() int {
	if p.o.MaxDecompressedBytes > 0 {
		return p.o.MaxDecompressedBytes
	}
	return record.DefaultMaxDecompressedBytes
}
