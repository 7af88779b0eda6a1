package afterloss

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/coordinator/group"
	"sluice/broker/peer/noderpc"
	"sluice/internal/clock"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// An offsetBench is a broker that leads t-0 in epoch 3. Epoch 1 has ended at offset 20. Broker 2 is the group
// coordinator, and its clock is an hour ahead.
type offsetBench struct {
	*Offsets
	backend.Replica // only the methods below are called
	t               *testing.T
	image           *metadata.Image
	disk            *vfs.Mem
	logEnd          int64
	notLeading      error
	coordinatorDown bool
	refuses         func([]losswire.Takeover) bool // may be nil
	clockSetBack    time.Duration
	reports         []string // since the last step
}

func runOffsetBench(t *testing.T, test func(b *offsetBench)) {
	synctest.Test(t, func(t *testing.T) {
		led := func(topic byte, leader int32) *logrecord.PartitionRecord {
			return &logrecord.PartitionRecord{
				TopicID: uuid.UUID{topic}, Replicas: []int32{leader}, ISR: []int32{leader}, Leader: leader, LeaderEpoch: 3,
				Directories: []uuid.UUID{metadata.DirectoryUnassigned},
			}
		}
		m := metadata.NewMachine(metadata.Settings{})
		for _, r := range []logrecord.ClusterRecord{
			&logrecord.TopicRecord{Name: "t", TopicID: uuid.UUID{1}}, led(1, self),
			&logrecord.TopicRecord{Name: group.Topic, TopicID: uuid.UUID{2}}, led(2, 2),
		} {
			if err := m.Replay(m.NextOffset(), r); err != nil {
				t.Fatal(err)
			}
		}
		m.Publish(metadata.NoBroker)
		test(&offsetBench{t: t, image: m.Image(), disk: vfs.NewMem(), logEnd: 20})
	})
}

func (b *offsetBench) start(afterLoss bool) {
	b.Offsets = NewOffsets(OffsetOptions{
		Image: func() *metadata.Image { return b.image }, Replicas: replicas{only: b}, Brokers: b, Clock: clock.System(),
		NowMs: func() int64 { return time.Now().Add(-b.clockSetBack).UnixMilli() }, FS: b.disk, File: "/" + TakeoversFile,
		Known: new(LostEpochs),
	})
	if afterLoss {
		b.Add("t", uuid.UUID{1}, losswire.Takeover{EndOffset: 20, LastEpoch: 1, LeaderEpoch: 3})
	}
}

func (b *offsetBench) LogStartOffset() int64 { return 0 }

func (b *offsetBench) EndOffsetForEpoch(_, epoch record.LeaderEpoch) (partition.EpochEnd, error) {
	if epoch < 3 {
		return partition.EpochEnd{LeaderEpoch: 1, EndOffset: 20}, b.notLeading
	}
	return partition.EpochEnd{LeaderEpoch: 3, EndOffset: b.logEnd}, b.notLeading
}

func (b *offsetBench) Request(_ context.Context, _ metadata.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	if b.coordinatorDown {
		return nil, context.DeadlineExceeded
	}
	var q query[[]losswire.TopicTakeovers]
	if err := json.Unmarshal(request.(*noderpc.Request).Payload, &q); err != nil {
		return nil, err
	}
	nowMs := time.Now().Add(time.Hour).UnixMilli()
	for _, topic := range q.About {
		if b.refuses != nil && b.refuses(topic.Takeovers) {
			return nil, context.DeadlineExceeded
		}
		for _, t := range topic.Takeovers {
			age := time.Duration(nowMs-t.BeforeMs) * time.Millisecond
			b.reports = append(b.reports, fmt.Sprintf("end=%d epochs=%d-%d age=%v consumers=%v", t.EndOffset, t.LastEpoch, t.LeaderEpoch, age, t.ConsumersOnly))
		}
	}
	payload, err := json.Marshal(result[int64]{Found: []int64{nowMs}})
	return &noderpc.Response{Payload: payload}, err
}

// step runs a step, and checks what it reports.
func (b *offsetBench) step(want ...string) {
	b.t.Helper()
	b.reports = nil
	if _, err := b.Step(b.t.Context()); err != nil {
		b.t.Fatal(err)
	}
	if fmt.Sprint(b.reports) != fmt.Sprint(want) {
		b.t.Fatalf("reported %q, want %q", b.reports, want)
	}
}

func (b *offsetBench) wantWithheld(offset int64, want bool) {
	b.t.Helper()
	if got := b.Withholds("t", 0, offset); got != want {
		b.t.Fatalf("offset %d is withheld: %v", offset, got)
	}
}

func (b *offsetBench) wantFile(want bool) {
	b.t.Helper()
	if _, err := b.disk.Stat("/" + TakeoversFile); (err == nil) != want {
		b.t.Fatalf("the file exists: %v, want %v", err == nil, want)
	}
}

func takeoverAged(age string) string { return "end=20 epochs=1-3 age=" + age + " consumers=false" }

func TestOffsets_ACleanStartReportsNothing(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.start(false)
		b.wantWithheld(21, false)
		b.BeforeAppend("t", 0)
		b.step()
		b.wantFile(false)
	})
}

func TestOffsets_WithholdUntilTheCoordinatorHasAnswered(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.start(true)
		b.wantWithheld(21, true)
		b.coordinatorDown = true
		b.step()
		b.wantWithheld(20, false)
		b.wantWithheld(21, true)
		time.Sleep(time.Second)
		b.coordinatorDown = false
		b.step(takeoverAged("1s"))
		b.wantWithheld(21, false)
		b.step()
	})
}

func TestOffsets_WithholdOnlyForALimitedTime(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.coordinatorDown = true
		b.start(true)
		b.step()
		time.Sleep(longestWithholding)
		b.wantWithheld(21, false)
		if len(b.Unchecked()) != 1 {
			t.Errorf("unchecked: %v", b.Unchecked())
		}
	})
}

func TestOffsets_AFailedWriteIsNotTheFirstRecord(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.notLeading = context.Canceled
		b.start(true)
		b.BeforeAppend("t", 0)
		b.step(takeoverAged("0s"))
		b.notLeading = nil
		b.BeforeAppend("t", 0)
		b.step("end=20 epochs=1-3 age=0s consumers=true")
	})
}

func TestOffsets_LeaveOutTheInternalTopics(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.start(false)
		b.Add(group.Topic, uuid.UUID{2}, losswire.Takeover{LeaderEpoch: 3})
		b.step()
	})
}

func TestOffsets_ReportInParts(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.start(false)
		for i := range int32(3 * takeoversPerCall) {
			b.Add("t", uuid.UUID{1}, losswire.Takeover{Partition: i, LeaderEpoch: 3})
		}
		b.refuses = func(call []losswire.Takeover) bool {
			return len(call) > takeoversPerCall || slices.ContainsFunc(call, func(t losswire.Takeover) bool { return t.Partition == 0 })
		}
		if _, err := b.Step(b.t.Context()); err != nil || len(b.Unchecked()) != takeoversPerCall {
			t.Errorf("%d partitions are unchecked after one call has failed: %v", len(b.Unchecked()), err)
		}
	})
}

func TestSplit_KeepsAPartitionTogether(t *testing.T) {
	due := make([]*takeover, takeoversPerCall+2)
	for i := range due {
		due[i] = &takeover{Name: topicpartition.Of("t", int32(i+1)/2)}
	}
	if parts := split(due); len(parts) != 2 || len(parts[1].takeovers) != 1 {
		t.Errorf("%d parts, the first with %d takeovers", len(parts), len(parts[0].takeovers))
	}
}

func TestOffsets_ACrashLoopLeavesFewTakeovers(t *testing.T) {
	for name, test := range map[string]struct{ recordsPerRun, want int }{
		"without new records": {0, 1},
		"with new records":    {1, maxTakeoversPerPartition},
	} {
		t.Run(name, func(t *testing.T) {
			runOffsetBench(t, func(b *offsetBench) {
				b.coordinatorDown = true
				for run := range 3 * maxTakeoversPerPartition {
					b.start(false)
					b.Add("t", uuid.UUID{1}, losswire.Takeover{EndOffset: int64(run * test.recordsPerRun), LeaderEpoch: record.LeaderEpoch(run + 1)})
					b.step()
				}
				var stored []storedTakeover
				content, _ := checkpoint.ReadFile(b.disk, "/"+TakeoversFile, maxFileBytes)
				if err := json.Unmarshal(content, &stored); err != nil || len(stored) != test.want {
					b.t.Errorf("the file has %s: %v", content, err)
				}
			})
		})
	}
}

func TestOffsets_AStopSavesWhatNoStepHasSeen(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.start(true)
		b.Close()
		b.start(false)
		b.step(takeoverAged("0s"))
	})
}

func TestOffsets_ForgetATopicThatWasDeletedBeforeTheStart(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.coordinatorDown = true
		b.start(false)
		b.Add("deleted", uuid.UUID{9}, losswire.Takeover{LeaderEpoch: 3})
		b.Close()
		b.start(false)
		b.step()
		b.wantFile(false)
	})
}

func TestOffsets_ReportAgainOnlyBeforeTheFirstRecord(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.start(true)
		b.step(takeoverAged("0s"))
		time.Sleep(time.Minute)
		b.BeforeAppend("other", 0)
		b.step()
		b.BeforeAppend("t", 0)
		b.logEnd++
		b.wantWithheld(21, false)
		b.step("end=20 epochs=1-3 age=0s consumers=true")
		b.BeforeAppend("t", 0)
		b.step()
	})
}

func TestOffsets_ForgetADeletedTopic(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.start(true)
		topic, _ := b.image.Topic("t")
		b.o.Known.note([]losswire.TopicTakeovers{{ID: topic.ID, Takeovers: []losswire.Takeover{{LeaderEpoch: 3}}}})
		b.image = metadata.NewMachine(metadata.Settings{}).Image()
		b.Apply(&metadata.Delta{Next: b.image, TopicsDeleted: []*metadata.Topic{topic}})
		b.step()
		if len(b.Unchecked())+len(b.quiet.terms)+len(b.o.Known.takeovers) != 0 {
			t.Errorf("%v, %v and %v remain", b.Unchecked(), b.quiet.terms, b.o.Known.takeovers)
		}
	})
}

func TestOffsets_RememberATakeoverUntilItIsReported(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.coordinatorDown = true
		b.start(true)
		b.step()
		time.Sleep(time.Hour)
		b.coordinatorDown = false
		b.start(false)
		b.step(takeoverAged("1h0m0s"))
		b.disk = b.disk.CrashClone(vfs.CrashConfig{})
		b.wantFile(false)
	})
}

// The commits of new records would look older than the takeover.
func TestOffsets_DropATakeoverAfterTheClockWasSetBack(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.start(true)
		b.Close()
		b.clockSetBack = time.Minute
		b.start(false)
		b.step()
		time.Sleep(2 * time.Minute)
		b.start(false)
		b.step()
	})
}

func TestOffsets_ADamagedFileHasNoTakeovers(t *testing.T) {
	for _, content := range []string{`[{"topic":"t"`, `[{"topic":"t","end_offset":-1}]`} {
		runOffsetBench(t, func(b *offsetBench) {
			if err := checkpoint.WriteFile(b.disk, "/"+TakeoversFile, []byte(content)); err != nil {
				t.Fatal(err)
			}
			b.start(false)
			if len(b.Unchecked()) != 0 {
				t.Errorf("%s has %v", content, b.Unchecked())
			}
		})
	}
}

func TestOffsets_AFullDiskDoesNotDelayTheReport(t *testing.T) {
	runOffsetBench(t, func(b *offsetBench) {
		b.disk.SetFreeBytes(0)
		b.start(true)
		b.step(takeoverAged("0s"))
		b.coordinatorDown = true
		b.start(true)
		b.step()
		b.wantFile(false)
		b.disk.SetFreeBytes(1 << 20)
		b.step()
		b.wantFile(true)
	})
}

func TestLostEpochs(t *testing.T) {
	var known LostEpochs
	note := func(last, leader record.LeaderEpoch, endOffset int64) {
		known.note([]losswire.TopicTakeovers{{Takeovers: []losswire.Takeover{{LastEpoch: last, LeaderEpoch: leader, EndOffset: endOffset}}}})
	}
	want := func(epoch record.LeaderEpoch, want string) {
		t.Helper()
		takeover, found := known.End(uuid.UUID{}, 0, epoch)
		if got := fmt.Sprint(takeover.EndOffset, found); got != want {
			t.Errorf("epoch %d: %s, want %s", epoch, got, want)
		}
	}
	note(4, 6, 30)
	for range 2 * maxTakeoversPerPartition { // each coordinator of the broker gets the report
		note(2, 4, 20)
		note(0, 0, 25)
	}
	want(1, "0 false")
	want(2, "20 true")
	want(3, "20 true")
	want(4, "30 true")
	want(6, "0 false")
	for i := range record.LeaderEpoch(maxTakeoversPerPartition - 1) {
		note(6+i, 7+i, 40)
	}
	want(3, "0 false")
	want(4, "30 true")
}
