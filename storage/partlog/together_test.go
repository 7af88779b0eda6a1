package partlog

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/vfs"
)

// closedFiles closes a log and returns its files by name.
func closedFiles(t *testing.T, l *Log, fs vfs.FS) map[string]string {
	t.Helper()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, name := range listDir(t, fs) {
		f, err := fs.Open("/t-0/" + name)
		if err != nil {
			t.Fatal(err)
		}
		size, err := f.Size()
		content := make([]byte, size)
		if err := errors.Join(err, vfs.ReadFull(f, content, 0), f.Close()); err != nil {
			t.Fatal(err)
		}
		files[name] = string(content)
	}
	return files
}

// Sharing writes changes no byte of any file, whichever limit rolls the segments or rejects a batch.
func TestAppendTogether_EqualsAppendingOneByOne(t *testing.T) {
	limits := []func(c *Config){
		func(c *Config) { c.SegmentBytes = 3000 },
		func(c *Config) { c.SegmentMs = 100 },
		func(c *Config) { c.SegmentIndexBytes, c.IndexIntervalBytes = 200, 1 },
		func(c *Config) { c.MaxMessageBytes = 165 },
	}
	for seed := range 40 {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		single, singleFS := newLog(t, limits[seed%len(limits)])
		joint, jointFS := newLog(t, limits[seed%len(limits)])
		next, nowMs, shared := record.BuilderOptions{ProducerID: 7}, int64(1000), 0
		for round := range 100 {
			epoch := record.LeaderEpoch(round / 30)
			timestampMs := nowMs
			nowMs += 25 // the snapshots hold the time of the append, which one write has only once
			var batches []record.Batch
			for range 2 + random.IntN(4) {
				o := next
				switch random.IntN(40) {
				case 0:
					o = unattributed()
				case 1:
					o.BaseSequence = max(0, o.BaseSequence+random.Int32N(5)-2)
				case 2:
					o.ProducerEpoch++
					o.BaseSequence *= random.Int32N(2)
				}
				timestampMs += random.Int64N(10)
				b := build(t, o, random.IntN(100), timestampMs)
				batches = append(batches, slices.Clone(b))
				if info, err := single.AppendAsLeader(b, epoch, Client, nowMs); err == nil && !info.Duplicate && b.HasProducerID() {
					next.ProducerEpoch, next.BaseSequence = o.ProducerEpoch, o.BaseSequence+1
				}
			}
			switch _, err := joint.AppendTogether(batches, epoch, nowMs); {
			case err == nil:
				shared++
			case errors.Is(err, ErrNotTogether):
				for _, b := range batches {
					_, _ = joint.AppendAsLeader(b, epoch, Client, nowMs) // the files show what it rejected
				}
			default:
				t.Fatal(err)
			}
		}
		if !maps.Equal(closedFiles(t, joint, jointFS), closedFiles(t, single, singleFS)) || shared < 30 {
			t.Errorf("seed %d: %d shared writes left the files\n%v, want the content of\n%v", seed, shared, listDir(t, jointFS), listDir(t, singleFS))
		}
	}
}
