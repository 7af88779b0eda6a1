package scrub

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/internal/clock"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/storage/checkpoint"
	"sluice/storage/partlog"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// node is a broker with one real log, a scrubber and a manual clock.
type node struct {
	clock.Clock
	t        *testing.T
	fs       vfs.FS
	config   *partlog.Config
	log      *partlog.Log
	scrubber *Scrubber
	logged   *observer.ObservedLogs
	peers    []*node
	now      time.Duration

	down, resigned bool
}

func (n *node) Elapsed() time.Duration                          { return n.now }
func (n *node) NowMs() int64                                    { return n.now.Milliseconds() }
func (n *node) Topic() string                                   { return "t" }
func (n *node) TopicID() uuid.UUID                              { return uuid.UUID{1} }
func (n *node) Index() int32                                    { return 0 }
func (n *node) Log() *partlog.Log                               { return n.log }
func (n *node) Gone() error                                     { return nil }
func (n *node) Compacted(int64) bool                            { return n.config.Compact }
func (n *node) GapAccepted(int64) bool                          { return false }
func (n *node) Copies() func(int64, int, int64) ([]byte, error) { return nil }
func (n *node) KeepFrom() int64                                 { return 0 }
func (n *node) Swap(_, _ int64, swap func() error) error        { return swap() }
func (n *node) Broker() metadata.BrokerID                       { return 0 }
func (n *node) HighWatermark() int64                            { return n.log.LogEndOffset() }
func (n *node) CompactedTo() int64                              { return 0 }
func (n *node) Assignment() []metadata.BrokerID                 { return nil }
func (n *node) ComparesWith() ([]metadata.BrokerID, bool)       { return nil, false }
func (n *node) ResetCleaner() error                             { return nil }
func (n *node) Resign(error)                                    { n.resigned = true }
func (n *node) Reinstate()                                      { n.resigned = false }

func (n *node) Peers() (ids []metadata.BrokerID) {
	for i := range n.peers {
		ids = append(ids, metadata.BrokerID(i))
	}
	return ids
}

func (n *node) request(ctx context.Context, to metadata.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	if n.peers[to].down {
		return nil, errors.New("connection refused")
	}
	if _, listsOffsets := request.(*kmsg.ListOffsetsRequest); listsOffsets {
		start := []kmsg.ListOffsetsResponseTopicPartition{{Offset: n.peers[to].log.LogStartOffset()}}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Partitions: start}}}, nil
	}
	var p kmsg.FetchResponseTopicPartition
	var err error
	p.RecordBatches, p.HighWatermark, err = local(n.peers[to].log)(ctx, request.(*kmsg.FetchRequest).Topics[0].Partitions[0].FetchOffset)
	p.LastStableOffset = p.HighWatermark
	if err != nil {
		p.ErrorCode = kerr.CorruptMessage.Code
	}
	return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{p}}}}, nil
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) open(clean bool) {
	n.t.Helper()
	o := partlog.Options{FS: n.fs, Dir: "/t-0", Config: n.config, CleanShutdown: clean}
	if n.log != nil {
		o.RecoveryPoint = n.log.RecoveryPoint()
	}
	var err error
	n.log, err = partlog.Open(o)
	n.must(errors.Join(err, n.fs.SyncDir("/")))
	core, logged := observer.New(zap.WarnLevel)
	n.logged, n.resigned = logged, false
	n.scrubber = New(Options{
		Replicas: func() []Replica { return []Replica{n} }, Request: n.request, FS: n.fs, Dir: "/", Clock: n, Log: zap.New(core),
		Config: func() Config { return Config{IntervalMs: time.Hour.Milliseconds(), BytesPerSecond: 1 << 20} },
	})
}

func (n *node) restart(whileStopped func()) {
	n.t.Helper()
	n.must(n.log.Close())
	whileStopped()
	n.open(true)
}

func (n *node) run(d time.Duration) {
	for end := n.now + d; n.now < end; {
		n.now = min(end, n.now+n.scrubber.Step(n.t.Context()))
	}
}

// batchBytes is the size of a batch whose value has 32 bytes.
const batchBytes = 100

func batches(t *testing.T, count, valueBytes int) (all []record.Batch) {
	for i := range int64(count) {
		o := record.Unattributed()
		o.BaseOffset, o.LeaderEpoch = i, 3
		b, err := record.NewBuilder(o).Add(record.Record{TimestampMs: 1000 + i, Value: fmt.Appendf(nil, "%0*d", valueBytes, i)}).Build()
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b)
	}
	return all
}

func newNode(t *testing.T, segmentBytes int, content []record.Batch) *node {
	n := &node{t: t, fs: vfs.NewMem(), config: partlog.DefaultConfig()}
	n.config.SegmentBytes, n.config.IndexIntervalBytes = segmentBytes, 150
	n.open(false)
	for _, b := range content {
		_, err := n.log.AppendReplicated(b, math.MaxInt32, 0)
		n.must(err)
	}
	n.must(n.log.Flush())
	return n
}

// pair returns two replicas of 25 batches. Those of a begin segments at offsets 0, 10 and 20.
func pair(t *testing.T) (a, b *node) {
	a, b = newNode(t, 10*batchBytes, batches(t, 25, 32)), newNode(t, 9*batchBytes, batches(t, 25, 32))
	a.peers, b.peers = []*node{b}, []*node{a}
	return a, b
}

func logFile(base int64) string { return "/t-0/" + segment.FileName(base, segment.LogSuffix) }

func (n *node) read(name string) []byte {
	n.t.Helper()
	content, err := checkpoint.ReadFile(n.fs, name, math.MaxInt32)
	n.must(err)
	return content
}

// edit changes a file in place, so that open handles see it.
func (n *node) edit(name string, change func([]byte) []byte) {
	n.t.Helper()
	content := change(n.read(name))
	f, err := n.fs.OpenFile(name, os.O_RDWR, 0)
	n.must(err)
	_, err = f.WriteAt(content, 0)
	n.must(errors.Join(err, f.Truncate(int64(len(content))), f.Sync(), f.Close()))
}

func flip(positions ...int) func([]byte) []byte {
	return func(b []byte) []byte {
		for _, at := range positions {
			b[at] ^= 0x04
		}
		return b
	}
}

func cut(size int) func([]byte) []byte { return func(b []byte) []byte { return b[:size] } }

// served returns the non-empty batches that a consumer gets, and the offsets that it is refused.
func (n *node) served() (content []record.Batch, refused []int64) {
	n.t.Helper()
	for offset := n.log.LogStartOffset(); offset < n.log.LogEndOffset(); {
		rest, _, err := local(n.log)(n.t.Context(), offset)
		if errors.As(err, new(*record.Corrupt)) {
			refused = append(refused, offset)
			offset++
			continue
		}
		for more := true; more; more = len(rest) > 0 {
			var b record.Batch
			b, rest, err = record.Split(rest)
			n.must(err)
			if offset = max(offset+1, b.NextOffset()); b.Count() > 0 {
				content = append(content, b)
			}
		}
	}
	return content, refused
}

func (n *node) wantHealthy(want []record.Batch) {
	n.t.Helper()
	got, refused := n.served()
	if fmt.Sprintf("%x", got) != fmt.Sprintf("%x", want) || len(refused) > 0 || n.resigned || len(n.scrubber.Stats().Damaged) > 0 {
		n.t.Fatalf("served %d batches for %d, refused %v, resigned %v; log: %v", len(got), len(want), refused, n.resigned, n.logged.All())
	}
}
