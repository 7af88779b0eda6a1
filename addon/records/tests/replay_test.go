package tests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/records/pipeline"
	"sluice/addon/records/replay"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/client"
	"sluice/client/offsets"
	"sluice/protocol/record"
)

// copyJob returns a job that copies all of the topic t to the topic u, and its first state.
func copyJob(w *brokertest.Cluster) (replay.Job, *replay.State) {
	job := replay.Job{
		Source: replay.Topic{Kafka: w.Kafka, Name: "t"}, Target: replay.Topic{Kafka: w.Kafka, Name: "u"}, Patience: 30 * time.Second,
		Select: func(*kgo.Record) (bool, error) { return true, nil }, Progress: func() error { return nil }, Note: func(string) {},
	}
	w.Pass(time.Second)
	state, err := replay.Plan(w.Context(), job.Source, nil, offsets.Beginning, offsets.End)
	w.Must(err)
	return job, state
}

// fillAtRandom writes transactions to the three partitions of t, and aborts some. The first header of
// a record is its partition.
func fillAtRandom(w *brokertest.Cluster, random *rand.Rand) {
	codec := []kgo.CompressionCodec{kgo.NoCompression(), kgo.Lz4Compression(), kgo.SnappyCompression()}[random.IntN(3)]
	producer := w.Client(kgo.TransactionalID("filler"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(codec))
	data := func() []byte {
		return [][]byte{nil, {}, {0xff, byte(random.IntN(9))}, []byte(strings.Repeat("😀", random.IntN(100)))}[random.IntN(4)]
	}
	for transaction := range 8 {
		w.Must(producer.BeginTransaction())
		var records []*kgo.Record
		for i := range 30 {
			partition := random.IntN(3)
			records = append(records, &kgo.Record{
				Topic: "t", Partition: int32(partition), Key: data(), Value: data(), Timestamp: time.Now().Add(-time.Duration(random.IntN(1e6)) * time.Millisecond),
				Headers: []kgo.RecordHeader{{Key: "from", Value: []byte{byte(partition)}}, {Key: fmt.Sprint(transaction, "-", i), Value: data()}},
			})
		}
		w.Must(producer.ProduceSync(w.Context(), records...).FirstErr())
		w.Must(producer.EndTransaction(w.Context(), random.IntN(4) > 0))
	}
}

// However often a copy is interrupted and resumed, the target has each selected, committed record once,
// unchanged, in the partition that the job asks for and in the order of its source partition.
func TestCopyIsExactAcrossInterruptions(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			brokertest.Run(t, 3, func(w *brokertest.Cluster) { copyWithInterruptions(w, seed) })
		})
	}
}

func copyWithInterruptions(w *brokertest.Cluster, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 1))
	partitions := 3 + random.IntN(3)
	w.CreateTopic("t", 3)
	w.CreateTopic("u", int32(partitions), "max.message.bytes=1500") // less than a fetch
	fillAtRandom(w, random)
	job, state := copyJob(w)
	job.KeepPartition = seed%3 == 0
	if !job.KeepPartition { // the keys are in random partitions
		job.Partitioner = pipeline.Java
		job.AnyOrder = true
	}
	job.Rate = float64(seed % 2 * 100)
	selects := func(r *kgo.Record) bool { return r.Timestamp.UnixMilli()%5 != 0 }
	job.Select = func(r *kgo.Record) (bool, error) { return selects(r), nil }

	want, selected, skipped := map[[2]int][]string{}, 0, 0 // by source and target partition
	describe := func(r *kgo.Record) string {
		return fmt.Sprintf("%#v %#v %#v %d", r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli())
	}
	for _, r := range w.CommittedRecords("t") {
		route := [2]int{int(r.Partition), int(r.Partition)}
		if r.Key != nil && !job.KeepPartition {
			route[1] = kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(r, partitions)
		}
		if !selects(r) {
			skipped++
			continue
		}
		selected++
		want[route] = append(want[route], describe(r))
	}
	w.Send("t", "late:not in the range")

	runs := 0
	for ; state.Left() > 0; runs++ {
		ctx, cancel := context.WithCancel(w.Context())
		job.Progress = func() error {
			partition := int32(random.IntN(partitions))
			switch random.IntN(6) {
			case 0:
				cancel()
			case 1:
				// With an older drop pending, this fault would refuse the retry of a batch that is
				// in the log. No client can learn that such a batch was written.
				w.Controls.ClearFaults()
				w.Must(w.Controls.AddFault(broker.Fault{API: "Produce", Topic: "u", Partition: &partition, Error: "INVALID_RECORD", Count: 1}))
			case 2:
				w.Must(w.Controls.AddFault(broker.Fault{API: "Produce", Drop: "after", Count: 1}))
			case 3:
				w.Must(w.Controls.MoveLeader(w.Context(), []string{"t", "u"}[random.IntN(2)], partition%3, 1+random.Int32N(3)))
			}
			return nil
		}
		err := job.Run(ctx, state)
		cancel()
		if err == nil && state.Left() > 0 || err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, kerr.InvalidRecord) {
			w.Fatalf("%v, with %d offsets left", err, state.Left())
		}
		saved, err := json.Marshal(state)
		w.Must(err)
		state = new(replay.State)
		w.Must(json.Unmarshal(saved, state))
	}
	w.Log(runs, "runs")

	got := map[[2]int][]string{}
	for _, r := range w.CommittedRecords("u") {
		route := [2]int{int(r.Headers[0].Value[0]), int(r.Partition)}
		got[route] = append(got[route], describe(r))
	}
	w.Equal(got, fmt.Sprint(want))
	w.Equal([]int64{state.Copied, state.Skipped}, fmt.Sprint([]int{selected, skipped}))
}

func TestCopyReportsWhatItCannotCopy(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("t", 1)
		w.Send("t", "a:1", "b:2")
		open := w.Begin("open", "t")
		job, state := copyJob(w)
		w.Must(w.Admin.DeleteRecords(w.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 1}}}))
		w.Equal(errors.Is(job.Run(w.Context(), state), replay.ErrOpenTransaction), "true")
		w.Equal([]int64{state.Deleted, state.Copied, state.Left()}, "[1 1 1]")

		w.Must(open.EndTransaction(w.Context(), kgo.TryCommit))
		w.Must(job.Run(w.Context(), state))
		w.Equal([]int64{state.Deleted, state.Copied, state.Left()}, "[1 2 0]")

		w.Must(w.Admin.DeleteTopic(w.Context(), "u"))
		w.CreateTopic("u", 1)
		w.Equal(errors.Is(job.Run(w.Context(), state), client.ErrRecreated), "true")
	})
}

func TestCopyRefusesRecordsThatOnlyTheTargetWouldDelete(t *testing.T) {
	t.Parallel()
	const hour, day = "retention.ms=3600000", "retention.ms=86400000"
	for name, test := range map[string]struct {
		source, target string
		age            time.Duration
		change         func(*replay.Job)
		refused        bool
	}{
		"a shorter retention":       {source: day, target: hour, age: 2 * time.Hour, refused: true},
		"a dry run":                 {source: day, target: hour, age: 2 * time.Hour, refused: true, change: func(j *replay.Job) { j.DryRun = true }},
		"allowed":                   {source: day, target: hour, age: 2 * time.Hour, change: func(j *replay.Job) { j.AllowExpired = true }},
		"new timestamps":            {source: day, target: hour, age: 2 * time.Hour, change: func(j *replay.Job) { j.NewTimestamps = true }},
		"from one retention ago":    {source: day, target: hour, age: time.Hour},
		"expired in the source too": {source: hour, target: hour, age: 2 * time.Hour},
		"a backfill":                {source: "cleanup.policy=delete", target: day, age: 200 * time.Hour, refused: true},
		"the default retention":     {source: "retention.ms=-1", target: "cleanup.policy=delete", age: 200 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				w.CreateTopic("t", 1, test.source)
				w.CreateTopic("u", 1, test.target)
				w.Must(w.Kafka.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Timestamp: time.Now().Add(-test.age)}).FirstErr())
				job, state := copyJob(w)
				if test.change != nil {
					test.change(&job)
				}
				if err := job.Run(w.Context(), state); errors.Is(err, client.ErrExpired) != test.refused || (state.Copied == 0) != test.refused {
					t.Errorf("copied %d: %v", state.Copied, err)
				}
			})
		})
	}
}

func TestCopyPassesOnARetentionThatIsSetInHours(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{
		"log.retention.hours=8760": "31536000000", "log.retention.hours=-1": "-1", "log.retention.hours=168": "604800000", "num.partitions=1": "",
	} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			w.CreateTopic("t", 1)
			w.Equal(client.VisibleConfigs(w.Context(), w.Kafka, "t")["retention.ms"], want)
			w.Equal(client.NewTopicConfigs(w.Context(), w.Kafka, "u", -1)["retention.ms"] == "", strconv.FormatBool(want == ""))
			w.Send("t", "a")
			job, state := copyJob(w)
			w.Must(job.Run(w.Context(), state))
			described, err := w.Admin.DescribeTopicConfigs(w.Context(), "u")
			w.Must(err)
			own := ""
			for _, c := range described[0].Configs {
				if c.Key == "retention.ms" && c.Source == kmsg.ConfigSourceDynamicTopicConfig {
					own = c.MaybeValue()
				}
			}
			w.Equal(own, want)
		}, setting)
	}
}

func TestCopyKeepsAnyTimestamp(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		timestamps := []int64{1, 1767225600000, 1767225600000_123, 1767225600000_123456, math.MaxInt64}
		w.CreateTopic("t", 1)
		builder := record.NewBuilder(record.BuilderOptions{ProducerID: record.NoProducerID, ProducerEpoch: -1, BaseSequence: -1})
		for _, ms := range timestamps {
			builder.Add(record.Record{TimestampMs: ms})
		}
		batch, err := builder.Build()
		w.Must(err)
		topics, err := client.DescribeTopics(w.Context(), w.Kafka, "t")
		w.Must(err)
		w.Must(w.Kafka.Broker(1).Request(w.Context(), &kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{{
			Topic: "t", TopicID: topics[0].TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
		}}}))
		job, state := copyJob(w)
		var notes []string
		job.Note = func(text string) { notes = append(notes, text) }
		w.Must(job.Run(w.Context(), state))
		w.Contains(notes, "older than the default retention of u")

		for i, ms := range timestamps {
			listed, err := w.Admin.ListOffsetsAfterMilli(w.Context(), ms, "u")
			w.Must(err)
			w.Equal([]int64{listed["u"][0].Offset, listed["u"][0].Timestamp}, fmt.Sprint([]int64{int64(i), ms}))
		}
		for i, r := range w.CommittedRecords("u")[:3] {
			client.RepairTimestamp(r)
			w.Equal(r.Timestamp.UnixMilli(), fmt.Sprint(timestamps[i]))
		}
	}, "log.message.timestamp.after.max.ms=9223372036854775807")
}
