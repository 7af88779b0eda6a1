package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"sluice/client/queue"
	txnhistory "sluice/compat-tests/eos/history"
	"sluice/compat-tests/eos/txnclient"
	"sluice/compat-tests/sluicetest"
	"sluice/protocol/ext/queuewire"
)

// tieredConfigs leave only the active segment on the disks.
var tieredConfigs = map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1000"}

// background runs clients until stop, which waits for them, or until the test ends.
func (m *mixed) background(clients ...func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	var running sync.WaitGroup
	for _, client := range clients {
		running.Go(func() { client(ctx) })
	}
	m.t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

// startTieredLog tiers the trial's topic. Its readers check each record as it arrives, because
// retention removes it before the end. A classic group and a reader of the bucket join them.
func (m *mixed) startTieredLog() {
	m.setConfigs(topic, tieredConfigs)
	member := openConsumer(m.t, m.Bootstrap(), "classic")
	m.also(func(_, ctx context.Context) { m.consume(ctx, member, "classic") })
	m.awaitGroupsRead(m.t, 1)
	m.workloads = append(m.workloads, workload{"records of a tiered topic", m.total, func() {
		m.awaitProgress(m.t)
		m.stopWriting()
		m.writing.Wait()
		m.awaitReader(m.history, "classic")
		m.stopReading()
		m.reading.Wait()
	}})

	m.repeat("reads from the bucket", 10*time.Second, func(int) error {
		return m.persist(func(ctx context.Context) error {
			from := kgo.NewOffset().AfterMilli(time.Now().Add(-mixedRetention / 2).UnixMilli())
			cl := open(m.t, m.Bootstrap(), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(from))
			defer cl.Close()
			return m.reread(ctx, cl)
		})
	})
}

// reread compares records with the history, from the client's position to the present end.
func (m *mixed) reread(ctx context.Context, cl *kgo.Client) error {
	next := map[int32]int64{}
	return readToEnd(ctx, cl, topic, func(r *kgo.Record) {
		v, err := parseValue(r.Value)
		if want, started := next[r.Partition]; err != nil || started && r.Offset != want {
			m.problem("partition %d: a late reader got %q at offset %d, and expected offset %d", r.Partition, r.Value, r.Offset, want)
		}
		next[r.Partition] = r.Offset + 1
		m.read(place{r.Partition, r.Offset}, v)
	})
}

// readToEnd polls until the client has passed the topic's present high watermarks.
func readToEnd(ctx context.Context, cl *kgo.Client, topic string, each func(*kgo.Record)) error {
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, topic)
	if err := errors.Join(err, ends.Error()); err != nil {
		return err
	}
	left := ends[topic]
	maps.DeleteFunc(left, func(_ int32, end kadm.ListedOffset) bool { return end.Offset == 0 })
	for len(left) > 0 {
		fetches := cl.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(r *kgo.Record) {
			each(r)
			if r.Offset+1 >= left[r.Partition].Offset {
				delete(left, r.Partition)
			}
		})
	}
	return nil
}

// awaitReader waits until a group has read every acknowledged record of a history whose writers have ended.
func (m *mixed) awaitReader(h *history, group string) {
	sluicetest.Eventually(m.t, stepLimit, func(context.Context) error {
		h.mu.Lock()
		defer h.mu.Unlock()
		for partition, known := range h.known {
			if next := h.groups[group][partition]; next != int64(len(known)) {
				return fmt.Errorf("group %s is at offset %d of %d in %s-%d", group, next, len(known), h.topic, partition)
			}
		}
		if read := h.groups[group]; read[0]+read[1]+read[2] < h.records {
			return fmt.Errorf("group %s is at %v, and %d records were acknowledged", group, read, h.records)
		}
		return nil
	})
}

// startTransactions runs the writers, the copier and the reader of the exactly-once test. The
// writers' topic is tiered.
func (m *mixed) startTransactions() {
	admin, dir := kadm.NewClient(m.admin), m.t.TempDir()
	_, err := admin.CreateTopics(m.t.Context(), txnclient.Partitions, 3, nil, txnclient.Lists, txnclient.Copies)
	m.must(err)
	m.setConfigs(txnclient.Lists, tieredConfigs)
	client := func(name string, run func(*txnclient.Client, context.Context)) func(context.Context) {
		file, err := os.Create(filepath.Join(dir, name))
		m.must(err)
		c := &txnclient.Client{
			Name: name, Options: append(loginOptions("app"), kgo.SeedBrokers(m.Bootstrap()...)), History: file,
			Random: rand.New(rand.NewPCG(m.random.Uint64(), 0)), Pause: 2 * mixedPace,
		}
		return func(ctx context.Context) {
			defer file.Close()
			for launch := 0; ctx.Err() == nil; launch++ { // A transaction that times out fences its writer.
				c.Launch = strconv.Itoa(launch)
				run(c, ctx)
			}
		}
	}
	stopWriters := m.background(client("writer-1", (*txnclient.Client).Write), client("writer-2", (*txnclient.Client).Write))
	copyLists := func(c *txnclient.Client, ctx context.Context) {
		c.Pause = 2 * m.setup.load.burstInterval // It must catch up between faults.
		c.Copy(ctx)
	}
	stopOthers := m.background(client("copier", copyLists),
		client("reader", func(c *txnclient.Client, ctx context.Context) { c.Read(ctx, kgo.ReadCommitted()) }))

	reads := func() int64 {
		text, _ := os.ReadFile(filepath.Join(dir, "reader"))
		return int64(strings.Count(string(text), " "+txnclient.Copies+"-"))
	}
	m.workloads = append(m.workloads, workload{"records copied in transactions", cached(reads), func() {
		stopWriters()
		// The history has anomalies until the copier and the reader have caught up. A real one stays.
		m.must(m.persist(func(ctx context.Context) error { return judgeTransactions(ctx, admin, dir) }))
		stopOthers()
	}})
}

// cached calls a costly counter at most once in each mixedPace.
func cached(count func() int64) func() int64 {
	var value int64
	var at time.Time
	return func() int64 {
		if time.Since(at) > mixedPace {
			value, at = count(), time.Now()
		}
		return value
	}
}

func judgeTransactions(ctx context.Context, admin *kadm.Client, dir string) error {
	stable, stableErr := admin.ListCommittedOffsets(ctx, txnclient.Lists, txnclient.Copies)
	high, highErr := admin.ListEndOffsets(ctx, txnclient.Lists, txnclient.Copies)
	paths, err := filepath.Glob(filepath.Join(dir, "*"))
	if err := errors.Join(err, stableErr, highErr, stable.Error(), high.Error()); err != nil {
		return err
	}
	var ends []txnhistory.Event
	high.Each(func(o kadm.ListedOffset) {
		ends = append(ends, txnhistory.Event{
			Do: "ended", Reader: "reader", Partition: fmt.Sprint(o.Topic, "-", o.Partition), Stable: stable[o.Topic][o.Partition].Offset, High: o.Offset,
		})
	})
	files := [][]txnhistory.Event{ends}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		events, err := txnhistory.Read(strings.NewReader(string(text)))
		if err != nil {
			return err
		}
		files = append(files, events)
	}
	anomalies, _, err := txnhistory.Check(files, txnhistory.Options{Final: "reader", ConsumedWhole: []string{txnclient.Lists}})
	if len(anomalies) > 0 {
		return fmt.Errorf("the transactions have %d anomalies: %v", len(anomalies), anomalies[:min(10, len(anomalies))])
	}
	return err
}

// startTable updates and deletes the keys of a compacted topic in transactions, aborts others, and
// compares the topic with a model. New keys keep coming, so that tombstones must expire.
func (m *mixed) startTable() {
	const table, window = "table", 100
	_, err := kadm.NewClient(m.admin).CreateTopic(m.t.Context(), partitions, 3, map[string]*string{"cleanup.policy": new("compact")}, table)
	m.must(err)
	model, random := map[string]string{}, rand.New(rand.NewPCG(m.random.Uint64(), 0))
	m.repeat("audits of a compacted topic", mixedPace, func(round int) error {
		writer := &transactor{m: m, id: table}
		defer writer.close()
		for i := range 5 {
			oldest := 5*round + i
			deleted, updated, aborted := strconv.Itoa(oldest), strconv.Itoa(oldest+1+random.IntN(window)), strconv.Itoa(oldest+random.IntN(window))
			delete(model, deleted)
			model[updated] = fmt.Sprint("update ", oldest)
			err := m.persist(
				writer.transaction(kgo.TryAbort, kgo.Record{Topic: table, Key: []byte(aborted), Value: []byte("aborted")}),
				writer.transaction(kgo.TryCommit, kgo.Record{Topic: table, Key: []byte(deleted)},
					kgo.Record{Topic: table, Key: []byte(updated), Value: []byte(model[updated])}))
			if err != nil {
				return err
			}
			sleep(m.looping, 2*mixedPace)
		}
		var got map[string]string
		err := m.persist(func(ctx context.Context) (err error) {
			got, err = m.readTable(ctx, table)
			return err
		})
		if err == nil && !maps.Equal(got, model) {
			err = fmt.Errorf("the topic has %v, want %v", got, model)
		}
		return err
	})
}

func (m *mixed) readTable(ctx context.Context, topic string) (map[string]string, error) {
	cl := open(m.t, m.Bootstrap(), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer cl.Close()
	table := map[string]string{}
	return table, readToEnd(ctx, cl, topic, func(r *kgo.Record) {
		switch {
		case r.Attrs.IsControl():
		case r.Value == nil:
			delete(table, string(r.Key))
		default:
			table[string(r.Key)] = string(r.Value)
		}
	})
}

// transactor is a transactional producer that starts again after any error.
type transactor struct {
	m  *mixed
	id string
	cl *kgo.Client // nil until the next transaction
}

func (w *transactor) transaction(end kgo.TransactionEndTry, records ...kgo.Record) step {
	return func(ctx context.Context) error {
		if w.cl == nil {
			w.cl = open(w.m.t, w.m.Bootstrap(), kgo.TransactionalID(w.id), kgo.ProducerLinger(0))
		}
		var copies []*kgo.Record // The client changes the records that it sends.
		for _, r := range records {
			copies = append(copies, &r)
		}
		err := w.cl.BeginTransaction()
		if err == nil {
			err = w.cl.ProduceSync(ctx, copies...).FirstErr()
		}
		if err == nil {
			err = w.cl.EndTransaction(ctx, end)
		}
		if err != nil {
			w.close()
		}
		return err
	}
}

func (w *transactor) close() {
	if w.cl != nil {
		w.cl.Close()
		w.cl = nil
	}
}

// startJobs runs the groups of a jobLedger, and keeps replacing a member of each.
func (m *mixed) startJobs() {
	const jobsTopic, perRound = "jobs", 20
	createJobQueue(m.t, m.admin, jobsTopic)
	l := &jobLedger{t: m.t, seeds: m.Bootstrap(), topic: jobsTopic, owners: map[int32]*kgo.Client{}}
	l.producer = open(m.t, m.Bootstrap(), kgo.UnknownTopicRetries(-1))
	m.t.Cleanup(l.producer.Close)
	m.jobs = l
	l.startDeadLetterReader()
	for range m.setup.load.shareMembers {
		l.stopWorker = l.startWorker()
	}
	for range m.setup.load.consumerMembers {
		l.stopReader = l.startReader()
	}
	m.repeat("batches of jobs", 2*mixedPace, func(round int) error {
		if round%20 == 19 {
			l.replaceMembers()
		}
		return l.produce(perRound)
	})
	finished := cached(func() int64 { return int64(l.count(jobOutcome.finished)) })
	m.workloads = append(m.workloads, workload{"jobs", finished, func() {
		m.must(m.persist(func(ctx context.Context) error {
			return errors.Join(l.unfinished(), groupsAtEnd(ctx, m.admin, len(l.jobs)))
		}))
	}})
}

// startSQS runs the clients of an sqsLedger on a new queue.
func (m *mixed) startSQS(name string, deleteOnAck bool) {
	l := &sqsLedger{t: m.t, queue: name, pause: m.setup.load.sqsPause, rush: m.rush, clients: m.sqs}
	m.queues = append(m.queues, l)
	spec := queue.Spec{
		Name: name, FIFO: true, Partitions: partitions, NoDeadLetters: true, DeleteOnAck: deleteOnAck,
		Configs:      map[string]string{queuewire.LockMs: "5000", queuewire.MaxDeliveries: "-1"},
		TopicConfigs: map[string]string{"retention.ms": "-1"},
	}
	if deleteOnAck { // Such a queue must stop growing within minutes.
		spec.Configs["sluice.share.dedup.window.ms"] = fmt.Sprint(mixedRetention.Milliseconds())
		spec.TopicConfigs = map[string]string{"segment.ms": "20000"}
	}
	_, err := queue.NewClient(m.admin).Create(m.t.Context(), spec)
	m.must(err)
	var senders []func(context.Context)
	for group := range messageGroups {
		senders = append(senders, func(ctx context.Context) { l.send(ctx, group) })
	}
	stopSenders := m.background(senders...)
	for range m.setup.load.sqsWorkers {
		m.background(func(context.Context) { l.work() })
	}
	deleted := func() (n int64) {
		for _, group := range l.state() {
			n += int64(group.deleted)
		}
		return n
	}
	m.workloads = append(m.workloads, workload{"deletions from the SQS queue " + name, deleted, func() {
		stopSenders()
		sluicetest.Until(m.t, stepLimit, "the delivery of every SQS message", func() bool {
			return l.all(func(_ int, now groupProgress) bool { return now.finished == now.sent })
		})
	}})
}

// startSchemas runs the clients of a registryHistory on a fixed number of schemas.
func (m *mixed) startSchemas() {
	h := &registryHistory{t: m.t, began: time.Now(), schemas: m.setup.load.schemas, pause: m.setup.load.registryPause, rush: m.rush, nodes: m.registries}
	m.schemas = h
	m.must(m.registry(0, "admin").SetCompatibility(m.t.Context(), sr.SetCompatibility{Level: sr.CompatNone})[0].Err)
	var clients []func(context.Context)
	for id := range m.setup.load.registryClients {
		random := rand.New(rand.NewPCG(m.random.Uint64(), 0))
		clients = append(clients, func(ctx context.Context) { h.work(ctx, id, random) })
	}
	stop := m.background(clients...)
	m.workloads = append(m.workloads, workload{"registry requests", h.completed.Load, func() {
		stop()
		h.judge()
	}})
}

// startMirror copies a topic from another cluster, whose address it returns. A group reads the copy,
// and must find each record at the offset that the source has acknowledged.
// The mirror, the topic and the group have the same name.
func (m *mixed) startMirror(name string) (source string) {
	source = net.JoinHostPort(m.setup.testIP, strconv.Itoa(sluicetest.FreePorts(m.t, 0)))
	sluicetest.Start(m.t, "--set", "listeners=PLAINTEXT://"+source, "--set", "log.roll.ms=20000")
	writer, err := kgo.NewClient(kgo.SeedBrokers(source), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	m.must(err)
	configs := map[string]*string{"retention.ms": new(fmt.Sprint(mixedRetention.Milliseconds())), "segment.ms": new("20000")}
	_, err = kadm.NewClient(writer).CreateTopic(m.t.Context(), partitions, 1, configs, name)
	m.must(err)
	m.schemas.idEpochs = true // a mirror that copies no schemas makes the registry skip IDs
	m.command("mirror", "create", name, "--from", source, "--topics", name)

	h := newHistory()
	h.topic, h.interval, h.outages = name, mixedPace, m.outages
	stopWriter := m.background(func(ctx context.Context) { h.write(m.t.Context(), ctx, writer, 0) })
	reader := open(m.t, m.Bootstrap(), kgo.ConsumerGroup(h.topic), kgo.ConsumeTopics(h.topic), kgo.DisableAutoCommit())
	stopReader := m.background(func(ctx context.Context) { h.consume(ctx, reader, h.topic) })

	audit := func() {
		stopWriter()
		m.awaitReader(h, h.topic)
		stopReader()
		for _, problem := range h.found() {
			m.problem("mirrored records: %s", problem)
		}
	}
	read := func() int64 {
		h.mu.Lock()
		defer h.mu.Unlock()
		next := h.groups[h.topic]
		return next[0] + next[1] + next[2]
	}
	m.workloads = append(m.workloads, workload{"mirrored records", read, audit})
	return source
}
