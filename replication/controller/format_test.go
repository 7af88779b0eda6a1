package controller

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// Kafka's records, re-encoded for the finalized metadata.version, match Kafka's bytes.
func TestRecords_AreKafkasBytes(t *testing.T) {
	log, err := os.ReadFile("testdata/kafka-4.4.0/00000000000000000000.log")
	if err != nil {
		t.Fatal(err)
	}
	records := 0
	for len(log) > 0 {
		b, rest, err := record.Split(log)
		if err != nil {
			t.Fatal(err)
		}
		log = rest
		for r, err := range b.Records(maxBatchBytes) {
			if err != nil {
				t.Fatal(err)
			}
			if b.IsControl() {
				continue
			}
			parsed, err := logrecord.ParseCluster(r.Value)
			if err != nil {
				t.Fatal(err)
			}
			again := logrecord.AppendCluster(nil, parsed, metadata.RecordVersion(metadata.LatestMetadataVersion, parsed))
			if !bytes.Equal(again, r.Value) {
				t.Errorf("offset %d: %T is %x, Kafka's is %x", r.Offset, parsed, again, r.Value)
			}
			records++
		}
	}
	if records < 40 {
		t.Fatalf("%d records", records)
	}
}

// The bootstrap snapshot matches Kafka's, apart from timestamps and checksums.
func TestFormat_IsKafkas(t *testing.T) {
	fsys := vfs.NewMem()
	format(t, fsys)
	kafkas, err := os.ReadFile("testdata/kafka-4.4.0/" + snapshotName(quorum.SnapshotID{}))
	if err != nil {
		t.Fatal(err)
	}
	ours, err := checkpoint.ReadFile(fsys, "data/"+partitionDir+"/"+snapshotName(quorum.SnapshotID{}), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(withoutTimes(t, kafkas), withoutTimes(t, ours)); diff != "" {
		t.Fatal(diff)
	}
	meta, err := checkpoint.ReadMetaProperties(fsys, "data")
	if err != nil || meta.ClusterID != testCluster || meta.NodeID != 1 || meta.DirectoryID.IsReserved() {
		t.Fatalf("%+v %v", meta, err)
	}
}

// withoutTimes prints a file of batches without timestamps and checksums.
func withoutTimes(t *testing.T, content []byte) (lines []string) {
	for len(content) > 0 {
		b, rest, err := record.Split(content)
		if err != nil {
			t.Fatal(err)
		}
		content = rest
		lines = append(lines, fmt.Sprintf("batch %d epoch %d attributes %d count %d bytes %d valid %t", b.BaseOffset(), b.LeaderEpoch(), b.Attributes(), b.Count(), len(b), b.ValidCRC()))
		for r, err := range b.Records(1 << 20) {
			if err != nil {
				t.Fatal(err)
			}
			value := r.Value
			if control, err := record.ParseControl(r); b.IsControl() && err == nil {
				if h, ok := control.(record.SnapshotHeader); ok {
					h.LastContainedLogTimestampMs = 0
					value = record.ControlRecord(h, 0).Value
				}
			}
			lines = append(lines, fmt.Sprintf("record %d key %x value %x", r.Offset, r.Key, value))
		}
	}
	return lines
}

// Format leaves formatted directories alone or refuses them, and does not mix nodes.
func TestFormat_Again(t *testing.T) {
	fsys := vfs.NewMem()
	format(t, fsys)
	o := FormatOptions{FS: fsys, Dirs: []string{"data", "more"}, ClusterID: testCluster, NodeID: 1, Controller: true, Features: features, Random: seeded(3)}
	if err := Format(o); err == nil || !strings.Contains(err.Error(), "already formatted") {
		t.Fatal(err)
	}
	o.IgnoreFormatted = true
	before, _ := checkpoint.ReadMetaProperties(fsys, "data")
	if err := Format(o); err != nil {
		t.Fatal(err)
	}
	after, _ := checkpoint.ReadMetaProperties(fsys, "data")
	more, err := checkpoint.ReadMetaProperties(fsys, "more")
	if before != after || err != nil || more.DirectoryID == after.DirectoryID {
		t.Fatal(before, after, more, err)
	}
	if _, err := fsys.Stat("more/" + partitionDir); err == nil {
		t.Fatal("a directory that is not for the metadata log has one")
	}
	o.NodeID = 2
	if err := Format(o); err == nil || !strings.Contains(err.Error(), "belongs to node 1") {
		t.Fatal(err)
	}
}

// A format that crashes can be repeated, and never leaves a formatted directory without bootstrap
// records.
func TestFormat_CrashAnywhere(t *testing.T) {
	base := vfs.NewMem()
	var clones []*vfs.Mem
	rng := rand.New(rand.NewPCG(5, 6))
	fsys := errorfs.Wrap(base, func(op errorfs.Op, _ string, _ int) error {
		if op.Mutates() {
			clones = append(clones, base.CrashClone(vfs.CrashConfig{Rand: rng}))
		}
		return nil
	})
	format(t, fsys)
	for n, clone := range append(clones, base) {
		if _, err := checkpoint.ReadMetaProperties(clone, "data"); err != nil {
			format(t, clone)
		}
		c, err := Open(options(t, clone))
		if err != nil {
			t.Fatalf("crash %d: %v", n, err)
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
