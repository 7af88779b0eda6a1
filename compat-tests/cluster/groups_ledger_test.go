package cluster

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	deadLetterTopic = "dlq.jobs"
	shareGroup      = "workers"
	consumerGroup   = "readers"
)

// jobLedger runs a share group and a KIP-848 group that consume the same jobs. It checks that:
//   - every job is accepted or dead-lettered, and the brokers confirm no acceptance twice;
//   - the consumer group reads and commits every job, and no partition ever has two owners.
type jobLedger struct {
	t        *testing.T
	seeds    []string
	topic    string
	producer *kgo.Client // of produce

	mu     sync.Mutex
	jobs   []jobOutcome // by job ID
	owners map[int32]*kgo.Client

	replacing              sync.Mutex
	stopWorker, stopReader func() // end the newest member of each group
}

type jobOutcome struct {
	accepted     bool // a worker sent an acceptance
	confirmed    bool // a broker confirmed one
	deadLettered bool
	read         bool // by the consumer group
}

func (j jobOutcome) finished() bool { return j.accepted || j.deadLettered }

// produce adds jobs, and waits until the brokers have acknowledged them.
func (l *jobLedger) produce(count int) error {
	var records []*kgo.Record
	l.mu.Lock()
	for range count {
		records = append(records, &kgo.Record{Topic: l.topic, Key: []byte(strconv.Itoa(len(l.jobs)))})
		l.jobs = append(l.jobs, jobOutcome{})
	}
	l.mu.Unlock()
	return l.producer.ProduceSync(l.t.Context(), records...).FirstErr()
}

func (l *jobLedger) count(match func(jobOutcome) bool) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, j := range l.jobs {
		if match(j) {
			n++
		}
	}
	return n
}

func (l *jobLedger) unfinished() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, j := range l.jobs {
		if !j.finished() || !j.read {
			return fmt.Errorf("job %d: %+v", id, j)
		}
	}
	return nil
}

func (l *jobLedger) update(records []*kgo.Record, change func(id int, r *kgo.Record, j *jobOutcome)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range records {
		id, err := strconv.Atoi(string(r.Key))
		if err != nil {
			l.t.Errorf("%s-%d offset %d is not a job: %v", r.Topic, r.Partition, r.Offset, err)
			continue
		}
		change(id, r, &l.jobs[id])
	}
}

// consume calls poll repeatedly with a new client, until stop is called or the test ends.
func (l *jobLedger) consume(poll func(context.Context, *kgo.Client), opts ...kgo.Opt) (stop func()) {
	cl := open(l.t, l.seeds, append(opts, kgo.FetchMaxWait(500*time.Millisecond))...)
	ctx, cancel := context.WithCancel(l.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer cl.Close()
		for ctx.Err() == nil {
			poll(ctx, cl)
		}
	})
	l.t.Cleanup(running.Wait)
	return cancel
}

// replaceMembers makes one member of each group leave, and a new one join.
func (l *jobLedger) replaceMembers() {
	l.replacing.Lock()
	defer l.replacing.Unlock()
	l.stopWorker()
	l.stopReader()
	l.stopWorker = l.startWorker()
	l.stopReader = l.startReader()
}

// verdictOn makes a few jobs invalid, a few fail always, and a few fail once.
func verdictOn(id int, r *kgo.Record) kgo.AckStatus {
	switch {
	case id%1009 == 0:
		return kgo.AckReject
	case id%5003 == 0, id%499 == 0 && r.DeliveryCount() == 1:
		return kgo.AckRelease
	}
	return kgo.AckAccept
}

func (l *jobLedger) startWorker() (stop func()) {
	var ackFailed atomic.Bool
	onAck := func(_ *kgo.Client, results kgo.ShareAckResults) {
		if !results.Ok() {
			ackFailed.Store(true)
		}
	}
	return l.consume(func(ctx context.Context, cl *kgo.Client) {
		var accepted []*kgo.Record
		l.update(cl.PollFetches(ctx).Records(), func(id int, r *kgo.Record, j *jobOutcome) {
			verdict := verdictOn(id, r)
			r.Ack(verdict)
			if verdict == kgo.AckAccept {
				j.accepted, accepted = true, append(accepted, r)
			}
		})
		if cl.FlushAcks(ctx) != nil || ackFailed.Swap(false) {
			return
		}
		l.update(accepted, func(id int, r *kgo.Record, j *jobOutcome) {
			if j.confirmed {
				l.t.Errorf("job %d (partition %d, offset %d) was acknowledged twice", id, r.Partition, r.Offset)
			}
			j.confirmed = true
		})
	}, kgo.ShareGroup(shareGroup), kgo.ConsumeTopics(l.topic), kgo.ShareMaxRecords(100), kgo.ShareMaxRecordsStrict(), kgo.ShareAckCallback(onAck))
}

func (l *jobLedger) startDeadLetterReader() {
	l.consume(func(ctx context.Context, cl *kgo.Client) {
		l.update(cl.PollFetches(ctx).Records(), func(_ int, _ *kgo.Record, j *jobOutcome) { j.deadLettered = true })
	}, kgo.ConsumeTopics(deadLetterTopic))
}

func (l *jobLedger) startReader() (stop func()) {
	return l.consume(func(ctx context.Context, cl *kgo.Client) {
		records := cl.PollFetches(ctx).Records()
		l.update(records, func(_ int, _ *kgo.Record, j *jobOutcome) { j.read = true })
		cl.MarkCommitRecords(records...)
	}, kgo.ConsumerGroup(consumerGroup), kgo.ServerSideBalancer(), kgo.ConsumeTopics(l.topic),
		kgo.AutoCommitMarks(), kgo.AutoCommitInterval(200*time.Millisecond),
		kgo.OnPartitionsAssigned(l.assigned), kgo.OnPartitionsRevoked(l.released), kgo.OnPartitionsLost(l.released))
}

func (l *jobLedger) assigned(_ context.Context, cl *kgo.Client, assignment map[string][]int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range assignment[l.topic] {
		if owner := l.owners[p]; owner != nil && owner != cl {
			l.t.Errorf("partition %d has two owners", p)
		}
		l.owners[p] = cl
	}
}

func (l *jobLedger) released(_ context.Context, cl *kgo.Client, assignment map[string][]int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range assignment[l.topic] {
		if l.owners[p] == cl {
			delete(l.owners, p)
		}
	}
}

func createJobQueue(t *testing.T, cl *kgo.Client, topic string) {
	t.Helper()
	for name, configs := range map[string]map[string]*string{topic: nil, deadLetterTopic: {"errors.deadletterqueue.group.enable": new("true")}} {
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), partitions, 3, configs, name); err != nil {
			t.Fatal(err)
		}
	}
	createShareGroup(t, cl, shareGroup,
		groupConfig{Name: "errors.deadletterqueue.topic.name", Value: new(deadLetterTopic)},
		groupConfig{Name: "errors.deadletterqueue.copy.record.enable", Value: new("true")})
}

type groupConfig = kmsg.IncrementalAlterConfigsRequestResourceConfig

// createShareGroup configures a group that starts at the beginning of its topics.
func createShareGroup(t *testing.T, cl *kgo.Client, name string, configs ...groupConfig) {
	t.Helper()
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name,
		Configs: append(configs, groupConfig{Name: "share.auto.offset.reset", Value: new("earliest")}),
	}}}
	resp, err := req.RequestWith(t.Context(), cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// groupsAtEnd checks that the offsets of both groups have passed every job.
func groupsAtEnd(ctx context.Context, cl *kgo.Client, jobs int) error {
	offsets, err := kadm.NewClient(cl).FetchOffsets(ctx, consumerGroup)
	if err != nil {
		return err
	}
	var committed, started int64
	offsets.Each(func(o kadm.OffsetResponse) { committed += o.At })
	req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: shareGroup}}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			started += p.StartOffset
		}
	}
	if want := int64(jobs); committed != want || started != want {
		return fmt.Errorf("committed offsets add up to %d and share start offsets to %d, want %d", committed, started, want)
	}
	return nil
}
