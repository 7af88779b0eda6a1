package pull

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/partition"
)

// TestPlan runs testdata/*.txt, which show a follower's requests and its handling of the responses.
// Its logs hold only leader epochs and their start offsets, which is all that a plan reads.
func TestPlan(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		h := &harness{t: t}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string { return h.run(d) })
	})
}

type harness struct {
	t       *testing.T
	plan    *Plan
	nowMs   int64
	logs    map[topicpartition.Key]*epochLog
	asked   kmsg.Request
	told    []string
	inSync  bool
	exceeds bool
}

// epochLog is a log that stores only epochs and offsets.
type epochLog struct {
	name                      string
	start, end, highWatermark int64
	epochs                    []partition.EpochEnd // EndOffset is where the epoch starts here
	err                       error                // of the next change
	stopped                   bool                 // rejects appends
	h                         *harness
}

func (l *epochLog) Position() partition.Position {
	at := partition.Position{LogStartOffset: l.start, LogEndOffset: l.end, HighWatermark: l.highWatermark, LastEpoch: record.NoLeaderEpoch}
	if n := len(l.epochs); n > 0 {
		at.LastEpoch = l.epochs[n-1].LeaderEpoch
	}
	return at
}

func (*epochLog) Persist(offset int64) (int64, error) { return offset, nil }

func (*epochLog) History() losswire.History { return losswire.History{HighWatermark: 7} }

func (l *epochLog) Ready(int64) error {
	if l.stopped {
		return &partition.StorageFull{Dir: "/d", Err: errors.New("full")}
	}
	return nil
}

func (l *epochLog) did(format string, args ...any) {
	l.h.tell(l.name + " " + fmt.Sprintf(format, args...))
}

func (l *epochLog) AppendFetched(f partition.Fetched, _ int64) (partition.Position, error) {
	if err := l.err; err != nil {
		l.err = nil
		return partition.Position{}, err
	}
	if len(f.Batches) > 0 { // as many records as there are bytes, in the epoch that is the first byte
		if e := record.LeaderEpoch(f.Batches[0]); e != l.Position().LastEpoch {
			l.epochs = append(l.epochs, partition.EpochEnd{LeaderEpoch: e, EndOffset: l.end})
		}
		l.end += int64(len(f.Batches))
		l.did("appends to %d", l.end)
	}
	l.highWatermark = max(l.highWatermark, min(f.HighWatermark, l.end))
	l.start = max(l.start, f.LogStartOffset)
	return l.Position(), nil
}

func (l *epochLog) Truncate(_ record.LeaderEpoch, offset int64) (partition.Position, error) {
	if err := l.err; err != nil {
		l.err = nil
		return partition.Position{}, err
	}
	l.did("truncates to %d", offset)
	l.end = min(l.end, offset)
	l.highWatermark = min(l.highWatermark, l.end)
	l.epochs = slices.DeleteFunc(l.epochs, func(e partition.EpochEnd) bool { return e.EndOffset >= l.end })
	return l.Position(), nil
}

func (l *epochLog) StartAt(_ record.LeaderEpoch, offset int64) (partition.Position, error) {
	l.did("starts at %d", offset)
	l.start, l.end, l.highWatermark, l.epochs = offset, offset, offset, nil
	return l.Position(), nil
}

func (l *epochLog) StartOver(record.LeaderEpoch) (partition.Position, error) {
	l.did("starts over")
	l.start, l.end, l.highWatermark, l.epochs = 0, 0, 0, nil
	return l.Position(), nil
}

func (l *epochLog) StartAfterTiered(epoch record.LeaderEpoch, leader partition.TieredOffsets) (partition.Position, error) {
	if err := l.err; err != nil {
		l.err = nil
		return partition.Position{}, err
	}
	l.did("continues after %+v", leader)
	return l.StartAt(epoch, leader.LocalLogStartOffset)
}

func (l *epochLog) FollowLogStart(_ record.LeaderEpoch, offset int64) error {
	l.did("deletes below %d", offset)
	return nil
}

func (l *epochLog) LocalEpochEnd(epoch record.LeaderEpoch) partition.EpochEnd {
	found := partition.EpochEnd{LeaderEpoch: record.NoLeaderEpoch, EndOffset: record.NoOffset}
	for i, e := range l.epochs {
		if e.LeaderEpoch <= epoch {
			found = partition.EpochEnd{LeaderEpoch: e.LeaderEpoch, EndOffset: l.end}
			if i+1 < len(l.epochs) {
				found.EndOffset = l.epochs[i+1].EndOffset
			}
		}
	}
	return found
}

func (h *harness) tell(what string) { h.told = append(h.told, what) }

// Exceeded and Took make the harness the throttle.
func (h *harness) Exceeded(int64) bool     { return h.exceeds }
func (h *harness) Took(bytes int, _ int64) { h.tell(fmt.Sprintf("throttle: %d bytes", bytes)) }
func key(name string, index int) topicpartition.Key {
	return topicpartition.Key{TopicID: uuid.UUID{0: name[0]}, Index: int32(index)}
}
func topicName(id [16]byte) string            { return string(id[:1]) }
func partName(id [16]byte, i int32) string    { return fmt.Sprintf("%s-%d", topicName(id), i) }
func parsePart(s string) (name string, i int) { fmt.Sscanf(s, "%1s-%d", &name, &i); return name, i }

var limits = Limits{MaxBytes: 1000, PartitionMaxBytes: 100, MinBytes: 1, MaxWaitMs: 500, BackoffMs: 100}

func (h *harness) run(d *datadriven.TestData) string {
	h.told = nil
	switch d.Cmd {
	case "new":
		h.nowMs, h.logs, h.inSync, h.exceeds = 1000, map[topicpartition.Key]*epochLog{}, false, false
		h.plan = New(Settings{
			Replica: 1, BrokerEpoch: func() partition.BrokerEpoch { return 70 }, Limits: func() Limits { return limits }, Throttle: h,
			Tell: func(e Event) {
				failed := ""
				if e.Failed {
					failed = " (failed)"
				}
				h.tell(fmt.Sprintf("%s: %s: %v%s", partName(e.TopicID, e.Index), e.What, e.Err, failed))
			},
		})
	case "log": // NAME start=N end=N hw=N epochs=(E@OFFSET, …)
		name, i := parsePart(d.CmdArgs[0].Key)
		l := &epochLog{name: d.CmdArgs[0].Key, h: h}
		d.MaybeScanArgs(h.t, "start", &l.start)
		d.MaybeScanArgs(h.t, "end", &l.end)
		d.MaybeScanArgs(h.t, "hw", &l.highWatermark)
		for _, a := range d.CmdArgs {
			if a.Key == "epochs" {
				for _, v := range a.Vals {
					var e, at int64
					fmt.Sscanf(v, "%d@%d", &e, &at)
					l.epochs = append(l.epochs, partition.EpochEnd{LeaderEpoch: record.LeaderEpoch(e), EndOffset: at})
				}
			}
		}
		h.logs[key(name, i)] = l
		return ""
	case "assign": // NAME epoch=N [throttled]
		name, i := parsePart(d.CmdArgs[0].Key)
		var epoch int
		d.ScanArgs(h.t, "epoch", &epoch)
		h.plan.Assign(Assignment{
			Key: key(name, i), Topic: name, LeaderEpoch: record.LeaderEpoch(epoch), Log: h.logs[key(name, i)], Throttled: d.HasArg("throttled"),
			InSync: func() bool { return h.inSync },
		})
	case "remove":
		name, i := parsePart(d.CmdArgs[0].Key)
		h.plan.Remove(key(name, i))
	case "throttle": // exceeded=BOOL in-sync=BOOL
		d.MaybeScanArgs(h.t, "exceeded", &h.exceeds)
		d.MaybeScanArgs(h.t, "in-sync", &h.inSync)
	case "fail": // NAME corrupt|gone|offline|changed|remote: the next change of a log
		name, i := parsePart(d.CmdArgs[0].Key)
		h.logs[key(name, i)].err = map[string]error{
			"corrupt": &record.Corrupt{Reason: "checksum does not match"}, "gone": &partition.FencedLeaderEpoch{Requested: 1, Current: 2},
			"offline": &partition.StorageOffline{Dir: "/d", Err: errors.New("broken")}, "full": &partition.StorageFull{Dir: "/d", Err: errors.New("full")},
			"changed": &partition.Diverged{}, "remote": &partition.RemoteFailure{Err: errors.New("timeout")},
		}[d.CmdArgs[1].Key]
	case "stop", "resume": // NAME: from now on the log takes no records, or takes them again
		name, i := parsePart(d.CmdArgs[0].Key)
		h.logs[key(name, i)].stopped = d.Cmd == "stop"
	case "sleep":
		var ms int64
		d.ScanArgs(h.t, "ms", &ms)
		h.nowMs += ms
	case "next":
		var wait int64
		h.asked, wait = h.plan.Next(h.nowMs)
		if h.asked == nil {
			return fmt.Sprintf("nothing, wait %d\n", wait)
		}
		return printRequest(h.asked)
	case "answer": // [session=ID] [error=NAME] [lost]; a line for each partition: NAME [records=N epoch=E] [hw=N] [start=N] [diverging=E@OFFSET] [error=NAME] [offset=N]
		h.answer(d)
	default:
		h.t.Fatalf("unknown command %s", d.Cmd)
	}
	if len(h.told) == 0 {
		return "ok\n"
	}
	return strings.Join(h.told, "\n") + "\n"
}

func errorCode(name string) int16 {
	for code := range int16(200) {
		if e := kerr.TypedErrorForCode(code); e != nil && e.Message == name {
			return code
		}
	}
	return -1
}

func (h *harness) answer(d *datadriven.TestData) {
	if d.HasArg("lost") {
		h.plan.Answered(h.asked, nil, errors.New("connection reset"), h.nowMs)
		return
	}
	var code int16
	var name string
	d.MaybeScanArgs(h.t, "error", &name)
	if name != "" {
		code = errorCode(name)
	}
	switch h.asked.(type) {
	case *kmsg.FetchRequest:
		response := kmsg.NewPtrFetchResponse()
		d.MaybeScanArgs(h.t, "session", &response.SessionID)
		response.ErrorCode = code
		for line := range strings.Lines(d.Input) {
			fields := strings.Fields(line)
			name, i := parsePart(fields[0])
			topic := kmsg.NewFetchResponseTopic()
			topic.TopicID = key(name, i).TopicID
			p := kmsg.NewFetchResponseTopicPartition()
			p.Partition = int32(i)
			var records, epoch int
			for _, f := range fields[1:] {
				what, value, _ := strings.Cut(f, "=")
				switch what {
				case "records":
					fmt.Sscan(value, &records)
				case "epoch":
					fmt.Sscan(value, &epoch)
				case "hw":
					fmt.Sscan(value, &p.HighWatermark)
				case "start":
					fmt.Sscan(value, &p.LogStartOffset)
				case "diverging":
					fmt.Sscanf(value, "%d@%d", &p.DivergingEpoch.Epoch, &p.DivergingEpoch.EndOffset)
				case "error":
					p.ErrorCode = errorCode(value)
				}
			}
			p.RecordBatches = slices.Repeat([]byte{byte(epoch)}, records)
			topic.Partitions = append(topic.Partitions, p)
			response.Topics = append(response.Topics, topic)
		}
		h.plan.Answered(h.asked, response, nil, h.nowMs)
	case *kmsg.ListOffsetsRequest:
		response := kmsg.NewPtrListOffsetsResponse()
		for line := range strings.Lines(d.Input) {
			fields := strings.Fields(line)
			name, i := parsePart(fields[0])
			topic := kmsg.NewListOffsetsResponseTopic()
			topic.Topic = name
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition = int32(i)
			for _, f := range fields[1:] {
				switch what, value, _ := strings.Cut(f, "="); what {
				case "offset":
					fmt.Sscan(value, &p.Offset)
				case "error":
					p.ErrorCode = errorCode(value)
				}
			}
			topic.Partitions = append(topic.Partitions, p)
			response.Topics = append(response.Topics, topic)
		}
		h.plan.Answered(h.asked, response, nil, h.nowMs)
	}
}

func printRequest(request kmsg.Request) string {
	var b strings.Builder
	switch q := request.(type) {
	case *kmsg.FetchRequest:
		fmt.Fprintf(&b, "Fetch v%d session %d epoch %d, replica %d in epoch %d, wait %d\n", q.Version, q.SessionID, q.SessionEpoch, q.ReplicaState.ID, q.ReplicaState.Epoch, q.MaxWaitMillis)
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&b, "  %s from %d (start %d), leader epoch %d, last epoch %d\n", partName(t.TopicID, p.Partition), p.FetchOffset, p.LogStartOffset, p.CurrentLeaderEpoch, p.LastFetchedEpoch)
			}
		}
		for _, t := range q.ForgottenTopics {
			for _, i := range t.Partitions {
				fmt.Fprintf(&b, "  forget %s\n", partName(t.TopicID, i))
			}
		}
	case *kmsg.ListOffsetsRequest:
		fmt.Fprintf(&b, "ListOffsets v%d, replica %d\n", q.Version, q.ReplicaID)
		for _, t := range q.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&b, "  %s-%d at %d, leader epoch %d\n", t.Topic, p.Partition, p.Timestamp, p.CurrentLeaderEpoch)
			}
		}
	}
	return b.String()
}
