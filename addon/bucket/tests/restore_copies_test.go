package tests

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/objstore"
	"sluice/broker/assembly/broker"
	"sluice/client/queue"
	"sluice/internal/clock"
	"sluice/storage/vfs"
)

const (
	// compacted starts the backups too.
	compacted = "cleanup.policy: compact, sluice.backup.enable: true"
	// eagerly makes the cleaner remove all that it may, including tombstones.
	eagerly = "internal.segment.bytes: 400, min.cleanable.dirty.ratio: 0, delete.retention.ms: 0"

	parts = "sluice-state/*/compacted/*/*/*.batches"
)

func (w *restoreWorld) sleep(d time.Duration) { w.Pass(d) }

// keyed returns the record for KEY=VALUE, or the tombstone for KEY.
func keyed(topic string, partition int32, pair string) *kgo.Record {
	key, value, hasValue := strings.Cut(pair, "=")
	r := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte(key)}}}
	if hasValue {
		r.Value = []byte(value)
	}
	return r
}

func (w *restoreWorld) set(topic string, partition int32, pairs ...string) {
	w.Helper()
	for _, pair := range pairs {
		w.Must(w.Kafka.ProduceSync(w.Context(), keyed(topic, partition, pair)).FirstErr())
	}
}

// log returns a partition's committed records, and its last stable offset.
func (w *restoreWorld) log(topic string, partition int32) (records []*kgo.Record, end int64) {
	w.Helper()
	ends, err := w.Admin.ListCommittedOffsets(w.Context(), topic)
	w.Must(errors.Join(err, ends.Error()))
	consumer := w.client(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	defer consumer.Close()
	for { // a log may end with batches that have no records
		ctx, cancel := context.WithTimeout(w.Context(), time.Second)
		fetches := consumer.PollFetches(ctx)
		cancel()
		if errors.Is(fetches.Err(), context.DeadlineExceeded) {
			return records, ends[topic][partition].Offset
		}
		w.Must(fetches.Err())
		records = append(records, fetches.Records()...)
	}
}

// pairs returns a partition's committed records as OFFSET:KEY=VALUE, and then its end.
func (w *restoreWorld) pairs(topic string, partition int32) (pairs []string) {
	w.Helper()
	records, end := w.log(topic, partition)
	for _, r := range records {
		pair := fmt.Sprintf("%d:%s", r.Offset, r.Key)
		if r.Value != nil {
			pair += "=" + string(r.Value)
		}
		pairs = append(pairs, pair)
	}
	return append(pairs, fmt.Sprint(end))
}

// details returns all that a consumer learns of a partition's records.
func (w *restoreWorld) details(topic string, partition int32) string {
	w.Helper()
	records, end := w.log(topic, partition)
	var text strings.Builder
	for _, r := range records {
		fmt.Fprintln(&text, r.Offset, r.LeaderEpoch, r.Timestamp.UnixMilli(), r.Attrs.TimestampType(), r.Key, r.Value == nil, r.Value, r.Headers)
	}
	return fmt.Sprint(text.String(), end)
}

func (w *restoreWorld) configure(topic, key string, value *string) {
	w.Helper()
	change := kadm.AlterConfig{Name: key, Value: value}
	if value == nil {
		change.Op = kadm.DeleteConfig
	}
	responses, err := w.Admin.AlterTopicConfigs(w.Context(), []kadm.AlterConfig{change}, topic)
	w.Must(err)
	w.Must(responses[0].Err)
}

func (w *restoreWorld) surveyOfBucket() (*backup.Survey, objstore.Store) {
	w.Helper()
	store := objstore.NewDirectory(vfs.OS(), strings.ReplaceAll(w.bucket.Dir, `\`, "/"), "")
	survey, err := backup.Take(w.Context(), store, backup.Query{})
	w.Must(err)
	return survey, store
}

func (w *restoreWorld) verifyCopies() []backup.Loss {
	w.Helper()
	survey, store := w.surveyOfBucket()
	problems, err := survey.VerifyCopies(w.Context(), store)
	w.Must(err)
	return problems
}

func TestCompactedTopic_ComesBackOnEveryReplica(t *testing.T) {
	runRestore(t, 3, func(w *restoreWorld) {
		w.apply(`topics:
  - {name: t, partitions: 2, configs: {cleanup.policy: compact, internal.segment.bytes: 400, min.cleanable.dirty.ratio: 0, sluice.backup.enable: false}}
  - {name: default, configs: {cleanup.policy: "compact,delete", compression.type: zstd, message.timestamp.type: LogAppendTime}}
  - {name: out, configs: {cleanup.policy: compact, sluice.backup.enable: false}}`)
		w.set("t", 0, "a=1", "b=1", "a=2", "c=1", "b", "a=3", "d=1", "d=2", "e=1", "e=2")
		w.set("default", 0, "k=1", "k=2", "k=3")
		w.set("out", 0, "k=1")
		var starts kadm.Offsets
		starts.AddOffset("default", 0, 1, -1)
		w.Must(w.Admin.DeleteRecords(w.Context(), starts))
		w.sleep(20 * time.Second) // the cleaner runs
		w.configure("t", "min.compaction.lag.ms", new("3600000"))
		w.configure("t", "sluice.backup.enable", new("true"))
		w.sleep(10 * time.Second)
		w.apply("topics: [{name: t, partitions: 3}]")
		w.sleep(time.Second) // or the new client may ask a broker that still has two partitions
		w.Kafka = w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		w.set("t", 2, "added=1")
		producer := w.client(kgo.TransactionalID("p"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, pair := range []string{"f=committed", "f=aborted", "f=open"} {
			if pair == "f=open" { // a later commit could be ahead of its output
				w.commit("g", "t", 14)
				w.settle()
			}
			w.Must(producer.BeginTransaction())
			w.Must(producer.ProduceSync(w.Context(), keyed("t", 0, pair)).FirstErr())
			if pair != "f=open" {
				w.Must(producer.EndTransaction(w.Context(), pair == "f=committed"))
			}
		}
		w.settle()
		w.Contains(w.pairs("t", 0), "[2:a=2 3:c=1 4:b 5:a=3 ")
		all := func() string {
			return w.details("t", 0) + w.details("t", 1) + w.details("t", 2) + w.details("default", 0)
		}
		before, id := all(), w.topicID("t")

		w.loseDisks(3)
		w.apply("topics: [{name: other}]")
		w.produce("other", 0, "gives this producer the ID of the old one")
		report := w.restore()
		w.Equal(fmt.Sprint(report.Failures, report.Losses), "[] [the records of the topics that were not tiered: out]")
		w.Equal(w.restore().Failures, "[]")
		w.Equal(w.topicID("t"), id)
		w.Equal(all(), before)
		offsets, err := w.Admin.FetchOffsets(w.Context(), "g")
		w.Must(err)
		w.Equal(offsets["t"][0].At, "14")
		for node := int32(1); node <= 3; node++ {
			w.Restart(node)
			w.settle()
			w.Must(w.Controls.MoveLeader(w.Context(), "t", 0, node))
			w.Equal(all(), before)
		}
		w.set("t", 0, "g=new")
		w.Contains(w.pairs("t", 0), "10:f=committed 14:g=new 15]")
	})
}

func (w *restoreWorld) topicID(topic string) string {
	topics, err := w.Admin.ListTopics(w.Context(), topic)
	w.Must(err)
	return topics[topic].ID.String()
}

func TestRestoredCluster_HasItsOwnCopies(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("topics: [{name: t, configs: {" + compacted + "}}]")
		w.set("t", 0, "a=1")
		w.sleep(10 * time.Second)
		old := w.objects(parts)
		w.loseDisks(1)
		w.Equal(w.restore().Failures, "[]")
		w.Must(os.Remove(old[0]))
		w.loseDisks(1)
		w.Equal(w.restore("t").Losses, "[]")
		w.Equal(w.pairs("t", 0), "[0:a=1 1]")
	})
}

func TestDeadLetters_ComeBack(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("queues: [{name: jobs, topic-configs: {" + tiered + "}, values: [bad, worse]}]")
		worker := w.client(kgo.ShareGroup("jobs"), kgo.ConsumeTopics("jobs"))
		for rejected := 0; rejected < 2; {
			for r := range worker.PollFetches(w.Context()).RecordsAll() {
				r.Ack(kgo.AckReject)
				rejected++
			}
			w.Must(worker.FlushAcks(w.Context()))
		}
		worker.Close()
		w.sleep(10 * time.Second)
		before := w.details("dlq.jobs", 0)
		w.loseDisks(1)
		report := w.restore()
		w.Equal(fmt.Sprint(report.Failures, report.Losses), "[] []")
		w.Equal(w.details("dlq.jobs", 0), before)
		w.Equal(w.committed("dlq.jobs", 0), "[0=bad 1=worse]")
		jobs, err := queue.NewClient(w.Kafka).Describe(w.Context(), "jobs")
		w.Must(err)
		w.Equal(jobs.Dead, "2")
	})
}

func TestCopies_DamageIsReportedAndRepaired(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("topics: [{name: t, configs: {" + compacted + "}}]")
		w.set("t", 0, "a="+strings.Repeat("x", 2000))
		w.sleep(10 * time.Second)
		w.Must(os.Remove(w.objects(parts)[0]))
		w.settle()
		w.Equal(w.verifyCopies(), "[]")

		w.set("t", 0, "b="+strings.Repeat("x", 300))
		w.settle()
		w.set("t", 0, "c=1")
		w.commit("g", "t", 3)
		w.settle()
		w.loseDisks(1)
		objects := w.objects(parts)
		w.Must(os.Remove(objects[0]))
		content, err := os.ReadFile(objects[1])
		w.Must(err)
		content[13] ^= 1 // in the leader epoch, which the batch's own checksum does not cover
		w.Must(os.WriteFile(objects[1], content, 0o600))
		problems := w.verifyCopies()
		w.Contains(problems, "t-0: offsets 0 to 0 are left empty")
		w.Contains(problems, "t-0: offsets 1 to 1 are left empty")
		w.Equal(w.restore("t").Refused, "true")
		accept := backup.Request{Topics: []string{"t"}, AcceptLoss: true}
		report := w.command(accept)
		w.Equal(fmt.Sprint(report.Failures, report.Losses), fmt.Sprint([]string{}, problems))
		w.Equal(w.command(accept).Losses, fmt.Sprint(problems))
		w.Equal(w.pairs("t", 0), "[2:c=1 3]")
	})
}

func TestCompactedTopic_ThatWasWrittenToIsLeftAlone(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("topics: [{name: t, configs: {" + compacted + "}}]")
		w.set("t", 0, "a=1")
		w.sleep(10 * time.Second)
		early, _ := w.surveyOfBucket()
		w.set("t", 0, "b=1", "c=1")
		w.settle()
		late, _ := w.surveyOfBucket()
		for _, written := range []bool{false, true} {
			w.loseDisks(1)
			from := func(s *backup.Survey) []string {
				report, _ := w.ask(w.Context(), "admin", backup.Request{Topics: []string{"t"}, State: s.Source.Key}, "")
				return report.Failures
			}
			w.Equal(from(early), "[]")
			w.Equal(w.pairs("t", 0), "[0:a=1 1]")
			if written {
				w.set("t", 0, "new=1")
				w.Contains(from(late), "it has been written to")
				w.Equal(w.pairs("t", 0), "[0:a=1 1:new=1 2]")
			} else {
				w.Equal(from(late), "[]")
				w.Equal(w.pairs("t", 0), "[0:a=1 1:b=1 2:c=1 3]")
			}
		}
	})
}

func TestCopies_OfTheLargestBatches(t *testing.T) {
	runRestore(t, 2, func(w *restoreWorld) {
		w.apply("topics: [{name: t, configs: {" + compacted + ", max.message.bytes: 20000000}}]")
		w.Kafka = w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(20_000_000))
		w.Must(w.Controls.MoveLeader(w.Context(), "t", 0, 2))
		w.set("t", 0, "a=1", "large="+strings.Repeat("x", 9<<20), "b=1")
		w.sleep(10 * time.Second)
		w.loseDisks(2)
		w.Equal(w.restore("t").Failures, "[]")
		records, _ := w.log("t", 0)
		w.Equal([]int{len(records), len(records[1].Value)}, fmt.Sprint([]int{3, 9 << 20}))
	})
}

func TestLostRecords_StayInTheBackup(t *testing.T) {
	runRestore(t, 3, func(w *restoreWorld) {
		controls := w.Controls
		w.apply("topics: [{name: t, replicas: 2, configs: {" + compacted + ", min.insync.replicas: 1, unclean.leader.election.enable: true}}]")
		w.sleep(10 * time.Second)
		loseTail := func(pairs ...string) {
			topics, err := w.Admin.ListTopics(w.Context(), "t")
			w.Must(err)
			replicas := topics["t"].Partitions[0].Replicas
			ahead, behind := slices.Max(replicas), slices.Min(replicas)
			w.Must(controls.StopNode(w.Context(), behind))
			w.set("t", 0, pairs...)
			w.sleep(10 * time.Second)
			w.Must(controls.StopNode(w.Context(), ahead))
			w.Must(controls.StartNode(w.Context(), behind))
			w.sleep(30 * time.Second)
			w.Must(controls.StartNode(w.Context(), ahead))
			w.sleep(10 * time.Second)
		}
		stored := func() string {
			survey, _ := w.surveyOfBucket()
			return fmt.Sprint(survey.Topics[0].Heads[0].EndOffset, survey.Losses)
		}
		w.set("t", 0, "a=1")
		loseTail("b=1", "a")
		w.Equal(w.pairs("t", 0), "[0:a=1 1]")
		w.Contains(stored(), "3 [t-0: the records from offset 3 on")
		w.Equal(w.restore("t").Failures, "[]")
		w.Equal(w.pairs("t", 0), "[0:a=1 1:b=1 2:a 3]")
		w.settle()
		w.Equal(stored(), "3 []")

		loseTail("c=1")
		w.set("t", 0, "d=1", "e=1")
		w.sleep(10 * time.Second)
		w.Contains(stored(), "4 [t-0: the records from offset 4 on")
		w.Contains(w.restore("t").Failures, "it has been written to")
		for _, value := range []*string{new("false"), nil} {
			w.configure("t", "sluice.backup.enable", value)
			w.settle()
		}
		w.Equal(stored(), "5 []")
	})
}

func TestCopies_AreRestoredOnceTheDiskHasRoom(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		values := slices.Repeat([]string{"k=" + strings.Repeat("x", 500_000)}, 10)
		w.apply("topics: [{name: t, configs: {" + compacted + "}}]")
		w.set("t", 0, values...)
		w.sleep(10 * time.Second)
		w.adjust = func(c *broker.Config) { c.Overrides["sluice.ephemeral.max.bytes"] = "9000000" }
		w.loseDisks(1)
		w.apply("topics: [{name: filler}]")
		w.set("filler", 0, values...)
		w.Contains(w.restore().Failures, "out of space")
		w.Must(w.Admin.DeleteTopic(w.Context(), "filler"))
		w.Equal(w.restore().Failures, "[]")
		records, _ := w.log("t", 0)
		w.Equal(len(records), "10")
	})
}

func TestCopies_OfADeletedTopicOutliveThePruning(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("topics: [{name: deleted, configs: {" + compacted + "}}, {name: busy, configs: {" + compacted + "}}]")
		w.set("deleted", 0, "a=1")
		w.sleep(10 * time.Second)
		w.Must(w.Admin.DeleteTopic(w.Context(), "deleted"))
		const rounds = backup.Kept + 10
		for range rounds { // each adds an object
			w.set("busy", 0, "k=v")
			w.sleep(2 * time.Second)
		}
		w.settle()
		if left := len(w.objects(parts)); left >= rounds {
			w.Errorf("%d objects are left", left)
		}
		for _, path := range w.objects("sluice-state/*/*.state.json.gz") {
			key := filepath.ToSlash(path[len(w.bucket.Dir)+1:])
			w.Equal(w.command(backup.Request{Topics: []string{"busy"}, State: key, DryRun: true}).Losses, "[]")
		}
		w.Equal(w.restore("deleted").Failures, "[]")
		w.Equal(w.pairs("deleted", 0), "[0:a=1 1]")
	})
}

func TestCopies_DoNotHideBehindALaterIncompleteState(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.Must(w.Admin.AlterBrokerConfigs(w.Context(), []kadm.AlterConfig{{Name: "remote.log.manager.copy.max.bytes.per.second", Value: new("100")}}))
		w.apply("topics: [{name: t, configs: {" + compacted + "}}]")
		w.set("t", 0, "a="+strings.Repeat("x", 3000))
		w.sleep(10 * time.Second)
		w.set("t", 0, "b=1")
		w.settle() // a round waits for the rate limit
		survey, store := w.surveyOfBucket()
		w.Equal(survey.Topics[0].Copies[0].EndOffset, "1")
		other := *survey.State
		other.TakenMs, other.Topics[0].Copies[0].Behind = clock.System().NowMs(), true
		w.Must(backup.PutState(w.Context(), store, survey.Source.Generation, other))
		states := len(w.objects("sluice-state/*/*.state.json.gz"))
		w.sleep(30 * time.Second)
		survey, _ = w.surveyOfBucket()
		w.Equal(fmt.Sprint(survey.Topics[0].Copies[0].EndOffset, survey.Losses), "2 []")
		w.Equal(len(w.objects("sluice-state/*/*.state.json.gz")), fmt.Sprint(states+1))
	})
}

func TestCopies_AreRestoredFromAReadOnlyBucket(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("topics: [{name: t, configs: {" + compacted + "}}]")
		w.set("t", 0, "a=1")
		w.sleep(10 * time.Second)
		before := w.objects(parts)
		w.adjust = func(c *broker.Config) {
			c.Overrides["sluice.tiered.read.only"], c.Overrides["sluice.tiered.previous.owner"] = "true", ""
		}
		w.loseDisks(1)
		w.Equal(w.restore().Failures, "[]")
		w.set("t", 0, "b=1")
		w.settle()
		w.Equal(w.pairs("t", 0), "[0:a=1 1:b=1 2]")
		w.Equal(w.objects(parts), fmt.Sprint(before))
	})
}
