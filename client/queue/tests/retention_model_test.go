package tests

// One seeded model of when a record goes. Each record has a segment of its own, so the model knows each
// topic's log start offset exactly. Days pass while the cluster is stopped, where virtual time is cheap.

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/broker/share"
	"sluice/client/queue"
	"sluice/client/retention"
	"sluice/protocol/ext/queuewire"
)

const day = 24 * time.Hour

type keptRecord struct {
	stamped, written time.Time
	replayed         time.Time // the last start at which the journal may have written it again, or written
}

type keptTopic struct {
	name      string
	records   []keptRecord
	start     int64
	configs   map[string]string
	queues    map[string]int64 // the first unfinished offset of each
	group     int64            // the offset of a consumer group that never returns, or -1
	journaled bool             // a record was written or copied since the last start
}

type keepModel struct {
	*brokertest.Separate
	random  *rand.Rand
	topics  []*keptTopic
	brokers string // their log.retention.ms
	steps   []string
}

// expired is the manual's table. Unless sure, a replay of the journal does not count as a write.
func (m *keepModel) expired(t *keptTopic, offset int64, sure bool) bool {
	r, needed := t.records[offset], false
	if sure {
		r.written = r.replayed
	}
	for _, position := range t.queues {
		needed = needed || position <= offset
	}
	older := func(ms string) bool {
		d, err := time.ParseDuration(ms + "ms")
		return err == nil && d >= 0 && time.Since(r.stamped) > d
	}
	var old, waits bool
	switch {
	case t.configs["retention.ms"] != "":
		old = older(t.configs["retention.ms"])
	case m.brokers != "":
		old, waits = older(m.brokers), true
	default:
		old, waits = time.Since(r.stamped) > week && time.Since(r.written) > week, true
	}
	if told := t.configs[queuewire.KeepUnfinished]; told != "" {
		waits = told == "true"
	}
	deletesJobs := !waits && cmp.Or(t.configs["retention.ms"], m.brokers) != "-1"
	return old && !(waits && needed) || !needed && !deletesJobs && older(t.configs[queuewire.KeepFinishedMs])
}

// dueStart returns the least log start offset if sure, and otherwise the greatest.
func (m *keepModel) dueStart(t *keptTopic, sure bool) int64 {
	end := int64(len(t.records))
	expire := func(offset int64) int64 {
		for offset < end && m.expired(t, offset, sure) {
			offset++
		}
		return offset
	}
	start := expire(t.start)
	if t.configs[queuewire.DeleteOnAck] != "true" || len(t.queues) == 0 && t.group < 0 {
		return start
	}
	finished := end
	for _, position := range t.queues {
		finished = min(finished, position)
	}
	if t.group >= start || t.group >= 0 && sure { // an offset below the start may have expired
		finished = min(finished, t.group)
	}
	return expire(max(start, finished))
}

func (m *keepModel) check() {
	m.Pass(12 * time.Second)
	for _, t := range m.topics {
		least, most := m.dueStart(t, true), m.dueStart(t, false)
		start := m.SumOf(m.Admin.ListStartOffsets(m.Context(), t.name))
		for waited := 0; start < least && waited < 12; waited++ { // the first upload after a crash is late
			m.Pass(5 * time.Second)
			start = m.SumOf(m.Admin.ListStartOffsets(m.Context(), t.name))
		}
		if start < least || start > most {
			m.Fatalf("%s starts at %d, want %d to %d, after:\n%s", t.name, start, least, most, strings.Join(m.steps, "\n"))
		}
		if start > t.start {
			m.note("  %s now has offsets %d to %d", t.name, start, len(t.records))
		}
		t.start = start
		// Delete on ack leaves the active segment.
		want := len(t.records) - int(start) + 1
		if m.mostSegments(t) > want { // a follower deletes at its first check after the leader's
			m.Pass(5 * time.Second)
		}
		if most := m.mostSegments(t); most > want {
			m.Fatalf("a replica of %s has %d segments, want %d, after:\n%s", t.name, most, want, strings.Join(m.steps, "\n"))
		}
	}
}

func (m *keepModel) mostSegments(t *keptTopic) (most int) {
	for _, id := range m.IDs() {
		count := 0
		entries, _ := m.Disk(id).ReadDir(brokertest.DataDir + "/" + t.name + "-0") // missing without a replica
		for _, e := range entries {
			if info, err := e.Info(); err == nil && info.Size() > 0 && strings.HasSuffix(e.Name(), ".log") {
				count++
			}
		}
		most = max(most, count)
	}
	return most
}

func (m *keepModel) note(format string, args ...any) {
	m.steps = append(m.steps, fmt.Sprintf(format, args...))
}

func (m *keepModel) pick(values ...string) string { return values[m.random.IntN(len(values))] }

func (m *keepModel) createTopic(name string, configs ...string) {
	m.CreateAssigned(name, [][]int32{{1, 2}}, append(configs, "internal.segment.bytes=100")...)
	m.topics = append(m.topics, &keptTopic{name: name, configs: map[string]string{}, queues: map[string]int64{}, group: -1})
}

func (m *keepModel) send(t *keptTopic, age time.Duration) {
	m.note("send two records to %s that are %v old", t.name, age)
	for range 2 {
		r := &kgo.Record{Topic: t.name, Value: []byte("job"), Timestamp: time.Now().Add(-age)}
		m.Must(m.Kafka.ProduceSync(m.Context(), r).FirstErr())
		t.records = append(t.records, keptRecord{r.Timestamp, time.Now(), time.Now()})
	}
	t.journaled = true
}

func (m *keepModel) toggleQueue(t *keptTopic, name string) {
	if _, exists := t.queues[name]; exists {
		m.note("delete queue %s", name)
		m.Must(m.Queues.Delete(m.Context(), name))
		delete(t.queues, name)
		return
	}
	spec := queue.Spec{Name: name, NoDeadLetters: true}
	t.queues[name] = t.start
	if name != t.name {
		spec.Topic, spec.FromBeginning = t.name, m.random.IntN(2) == 0
		if !spec.FromBeginning {
			t.queues[name] = int64(len(t.records))
		}
	}
	m.note("create queue %s at %d", name, t.queues[name])
	m.CreateQueue(spec)
}

// work checks that a queue gets every job that the topic still has.
func (m *keepModel) work(t *keptTopic, name string) {
	next, exists := t.queues[name]
	if !exists {
		return
	}
	m.note("finish queue %s", name)
	worker, due := m.Worker(name, t.name), int64(len(t.records))-max(next, t.start)
	defer worker.Close()
	m.Eventually("the jobs of "+name, func() bool {
		for _, r := range m.Poll(worker) {
			r.Ack(kgo.AckAccept)
			due--
		}
		m.Must(worker.FlushAcks(m.Context()))
		return due == 0
	})
	t.queues[name] = int64(len(t.records))
	m.Pass(share.IdleInterval) // for the sweep that tells retention
}

// configure sets or removes a config of the topic or the brokers, and compares the effect with its forecast.
func (m *keepModel) configure(t *keptTopic, key, value string) {
	m.note("set %s=%s (%s)", key, value, t.name)
	edit := kadm.AlterConfig{Name: key, Value: &value}
	if value == "" {
		edit = kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key}
	}
	change := retention.Change{Source: kmsg.ConfigSourceDynamicTopicConfig, Topic: t.name, Configs: []kadm.AlterConfig{edit}}
	if key == "log.retention.ms" {
		change.Source, change.Topic = kmsg.ConfigSourceDynamicDefaultBrokerConfig, ""
	}
	losses, err := retention.Predict(m.Context(), m.Kafka, time.Now(), change)
	m.Must(err)
	if change.Topic == "" {
		m.Must(m.Admin.AlterBrokerConfigs(m.Context(), change.Configs))
		m.brokers = value
	} else {
		m.Must(m.Admin.AlterTopicConfigs(m.Context(), change.Configs, t.name))
		t.configs[key] = value
	}
	starts := map[string]int64{}
	for _, t := range m.topics {
		starts[t.name] = t.start
	}
	m.check()
	for _, t := range m.topics {
		if t.configs[queuewire.DeleteOnAck] != "true" { // which may delete more, once retention has passed a reader
			m.compare(t, starts[t.name], losses)
		}
	}
}

func (m *keepModel) compare(t *keptTopic, from int64, losses []retention.Loss) {
	said, got := retention.Loss{Topic: t.name}, retention.Loss{Topic: t.name, Offsets: t.start - from}
	for _, l := range losses {
		if l.Topic == t.name {
			said.Offsets, said.Jobs = l.Offsets, l.Jobs
		}
	}
	for _, position := range t.queues {
		got.Jobs = max(got.Jobs, t.start-max(position, from))
	}
	// A forecast takes a backfill for expired also under the built-in retention.
	builtIn := t.configs["retention.ms"] == "" && m.brokers == ""
	if said != got && (!builtIn || said.Offsets < got.Offsets || said.Jobs < got.Jobs) {
		m.Fatalf("the forecast was %#v, and the loss %#v, after:\n%s", said, got, strings.Join(m.steps, "\n"))
	}
}

// move gives a topic the first of some brokers, counted from 0, and then also the second.
func (m *keepModel) move(t *keptTopic, order []int) {
	t.journaled = true
	var assignments kadm.AlterPartitionAssignmentsReq
	assignments.Assign(t.name, 0, []int32{int32(order[0] + 1)})
	m.note("move %s to broker %d and then add %d", t.name, order[0]+1, order[1]+1)
	m.Must(m.Admin.AlterPartitionAssignments(m.Context(), assignments))
	m.Pass(5 * time.Second)
	assignments.Assign(t.name, 0, []int32{int32(order[0] + 1), int32(order[1] + 1)})
	m.Must(m.Admin.AlterPartitionAssignments(m.Context(), assignments))
}

func (m *keepModel) restartAfter(d time.Duration, crash bool) {
	m.note("stop for %v; crash: %v", d, crash)
	if crash {
		m.Disconnect()
		m.Crash(m.IDs()...)
	} else {
		m.StopNodes()
	}
	time.Sleep(d)
	m.start()
	for _, t := range m.topics {
		for i := range t.records {
			if crash && t.journaled {
				t.records[i].replayed = time.Now()
			}
		}
		t.journaled = false
	}
}

func (m *keepModel) start() {
	for _, disk := range m.Disks { // a crash replaces them
		disk.SetClock(func() int64 { return time.Now().UnixMilli() })
	}
	m.StartNodes()
	m.Converge()
}

func (m *keepModel) step() {
	t := m.topics[m.random.IntN(len(m.topics))]
	short, long := fmt.Sprint((2 * day).Milliseconds()), fmt.Sprint((10 * day).Milliseconds())
	switch m.random.IntN(18) {
	case 0, 1, 2, 3:
		m.send(t, time.Duration(m.random.IntN(2))*30*day)
	case 4, 5:
		m.toggleQueue(t, m.pick(t.name, "on-"+t.name))
	case 6, 7:
		m.work(t, m.pick(t.name, "on-"+t.name))
	case 8:
		t.group = t.start
		m.note("a group commits %d in %s", t.group, t.name)
		m.Must(m.Admin.CommitAllOffsets(m.Context(), "reads-"+t.name, kadm.Offsets{t.name: {0: {Topic: t.name, At: t.group, LeaderEpoch: -1}}}))
	case 9:
		m.configure(t, "retention.ms", m.pick("", "", short, long, "-1"))
	case 10:
		m.configure(t, "log.retention.ms", m.pick("", "", short, long))
	case 11:
		m.configure(t, queuewire.KeepUnfinished, m.pick("", "true", "false"))
	case 12:
		if m.random.IntN(2) == 0 {
			m.configure(t, queuewire.KeepFinishedMs, m.pick("", short))
		} else {
			m.configure(t, queuewire.DeleteOnAck, m.pick("", "true"))
		}
	case 13, 14:
		m.move(t, m.random.Perm(3))
	default:
		m.restartAfter(time.Duration(2+m.random.IntN(4))*day, m.random.IntN(3) == 0)
	}
	m.check()
}

func TestRetention_Model(t *testing.T) {
	t.Parallel()
	for seed := range uint64(brokertest.Size(2, 4)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			bucket := brokertest.NewBucket(t)
			synctest.Test(t, func(t *testing.T) { runKeepModel(t, seed, bucket) })
		})
	}
}

func runKeepModel(t *testing.T, seed uint64, bucket brokertest.Bucket) {
	m := &keepModel{Separate: brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3), random: rand.New(rand.NewPCG(seed, 139))}
	m.Configure(map[string]string{
		"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1", "log.segment.delete.delay.ms": "0",
		"log.retention.check.interval.ms": "2000", "log.initial.task.delay.ms": "0", "sluice.queue.sweep.interval.ms": "2000",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "1", "remote.log.manager.task.interval.ms": "2000", "sluice.tiered.delete.grace.ms": "0",
	})
	for i := range m.Configs {
		m.Configs[i].TieredStorage = bucket.URL()
	}
	m.start()
	m.createTopic("local")
	m.createTopic("tiered", "remote.storage.enable=true", "local.retention.ms=1000", "sluice.remote.upload.max.age.ms=1000")
	// Random steps soon choose a retention, so every run begins with a move within the built-in week.
	for _, topic := range m.topics {
		m.send(topic, time.Duration(m.random.IntN(2))*30*day)
	}
	m.check()
	m.restartAfter(4*day, false)
	for _, topic := range m.topics {
		m.move(topic, []int{2, 0})
	}
	m.check()
	m.restartAfter(4*day, false)
	m.check()

	// Old jobs reach a new queue before any sweep has seen it. Only those in its own topic stay.
	m.configure(m.topics[0], "log.retention.ms", fmt.Sprint((2 * day).Milliseconds()))
	for i, topic := range m.topics {
		m.toggleQueue(topic, []string{"", "on-"}[(int(seed)+i)%2]+topic.name)
		m.send(topic, 30*day)
	}
	m.check()
	m.configure(m.topics[0], "log.retention.ms", "")

	for range brokertest.Size(8, 35) {
		m.step()
	}

	// With nothing chosen and every job finished, nothing stays.
	m.configure(m.topics[0], "log.retention.ms", "")
	for _, topic := range m.topics {
		m.configure(topic, "retention.ms", "")
		m.work(topic, topic.name)
		m.work(topic, "on-"+topic.name)
		m.check()
	}
	m.restartAfter(8*day, false)
	m.check()
	for _, topic := range m.topics {
		m.Equal(fmt.Sprint(topic.name, " ", int64(len(topic.records))-topic.start, " ", m.mostSegments(topic)), topic.name+" 0 0")
	}
	for key := range bucket.Objects() {
		if strings.Contains(key, "tiered") && strings.HasSuffix(key, ".log") {
			t.Errorf("the bucket keeps %s", key)
		}
	}
}
