package journal_test

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/storage/journal"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

const dataDir = "/data"

// smallLimits let a few short appends reach each limit.
var smallLimits = journal.Limits{
	InPlaceBytes: 6000, RaisedInPlaceBytes: 6000, FrameBytes: 9000, FileBytes: 3 * 4096, LargeFileBytes: 3 * 4096, StepBytes: 500, BuffersAtOnce: 2,
}

// A node is a log directory with its Syncer and its logs, driven as a broker drives them. Its methods
// panic with an error, because the model also runs where a failure is expected.
type node struct {
	fs     vfs.FS
	dir    *logdir.Dir
	syncer *journal.Syncer
	logs   map[string]*partlog.Log
	ids    map[string]uuid.UUID
	queued []func() // rounds and retirements, unless they run on goroutines
	config *partlog.Config
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func demand(ok bool, format string, args ...any) {
	if !ok {
		panic(fmt.Errorf(format, args...))
	}
}

func topicID(n int) uuid.UUID { return uuid.UUID{0: 0x77, 14: byte(n >> 8), 15: byte(n)} }

func partitionOf(topic string) logdir.TopicPartition { return logdir.TopicPartition{Topic: topic} }

// start replays the journal and opens all logs. Each change is applied to the Syncer's options.
func start(fs vfs.FS, changes ...func(*journal.Options)) *node {
	dir, err := logdir.Open(fs, dataDir, logdir.Options{ClusterID: "cluster", NodeID: 1, Create: true, InOrder: true})
	must(err)
	n := &node{fs: fs, dir: dir, logs: map[string]*partlog.Log{}, ids: map[string]uuid.UUID{}, config: partlog.DefaultConfig()}
	n.config.SegmentBytes, n.config.FileDeleteDelayMs, n.config.RetentionMs = 16<<10, 0, -1
	o := journal.Options{
		FS: fs, Dir: dataDir, Limits: smallLimits, InOrder: true, SyncVolume: dir.SyncVolumeFor, Ended: func(error) {},
		Background: func(work func()) { n.queued = append(n.queued, work) },
		Buffers:    &segment.Buffers{Bytes: 2000}, // they are used only on a disk that reserves
	}
	for _, change := range changes {
		change(&o)
	}
	n.syncer = journal.NewSyncer(o, dir.Journal())
	must(dir.TakeCleanShutdown())
	for _, p := range dir.Partitions() {
		if p.TopicID.IsZero() { // nothing of it was durable
			must(dir.DeletePartition(p.TopicPartition, 0))
		} else {
			n.open(p.Topic, p.TopicID, dir.CleanShutdown())
		}
	}
	return n
}

func (n *node) open(topic string, id uuid.UUID, clean bool) *partlog.Log {
	dir, err := n.dir.CreatePartition(partitionOf(topic), id)
	must(err)
	l, err := partlog.Open(partlog.Options{
		FS: n.fs, Dir: dir, Config: n.config, Handles: segment.NewHandles(4), NowMs: 1000, CleanShutdown: clean,
		Syncer: n.syncer, TopicID: id,
		// A real flush may come at any later time, so the journal must not rely on it.
		Background: func(func()) {},
	})
	must(err)
	n.logs[topic], n.ids[topic] = l, id
	return l
}

func (n *node) runQueued() {
	for len(n.queued) > 0 {
		work := n.queued[0]
		n.queued = n.queued[1:]
		work()
	}
}

func (n *node) create(topic string, id int) *partlog.Log { return n.open(topic, topicID(id), false) }

func (n *node) remove(topic string) {
	n.logs[topic].Discard()
	delete(n.logs, topic)
	must(n.dir.DeletePartition(partitionOf(topic), 0))
}

func (n *node) stop(topics ...string) {
	for _, topic := range topics {
		must(n.logs[topic].Close())
	}
	must(errors.Join(n.syncer.Close(), n.dir.MarkCleanShutdown(1), n.dir.Close()))
}

func batchOf(offset int64, value string) record.Batch {
	b, err := record.NewBuilder(record.BuilderOptions{
		ProducerID: record.NoProducerID, ProducerEpoch: record.NoProducerEpoch, BaseSequence: record.NoSequence,
	}).Add(record.Record{TimestampMs: 1000, Value: []byte(value)}).Build()
	must(err)
	b.SetBaseOffset(offset)
	return b
}

func (n *node) append(topic, value string) {
	_, err := n.logs[topic].AppendAsLeader(batchOf(0, value), 0, record.Client, 1000)
	must(err)
}

// acknowledge appends a record, and returns once it is synced.
func (n *node) acknowledge(topic, value string) {
	n.append(topic, value)
	must(n.logs[topic].AwaitSynced())
}

// stored is a record of a log.
type stored struct {
	offset int64
	value  string
}

func (s stored) String() string {
	return fmt.Sprintf("%d=%s", s.offset, strings.TrimRight(s.value, " "))
}

func (n *node) read(topic string) (all []stored) {
	l := n.logs[topic]
	for offset := l.LogStartOffset(); offset < l.LogEndOffset(); {
		s, err := l.Read(offset, 1<<20, true, l.LogEndOffset())
		must(err)
		if s.Bytes == 0 {
			break
		}
		bytes := make([]byte, s.Bytes)
		must(vfs.ReadFull(s.File, bytes, s.Position))
		s.Close()
		for b, rest, err := record.Split(bytes); err == nil; b, rest, err = record.Split(rest) {
			for r, err := range b.Records(0) {
				must(err)
				all = append(all, stored{r.Offset, string(r.Value)})
			}
			offset = b.NextOffset()
		}
	}
	return all
}

func inJournal(name string) bool { return path.Base(path.Dir(name)) == journal.Folder }
