package cluster

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

var jobCount = flag.Int("jobs", 50_000, "jobs that TestGroupsUnderFaults produces")

const (
	deadLetterTopic = "dlq.jobs"
	shareGroup      = "workers"
	consumerGroup   = "readers"
	shareMembers    = 20
	consumerMembers = 4
)

// TestGroupsUnderFaults kills brokers at random while a share group and a KIP-848 group consume
// the same jobs. One member of each group is replaced in every round. It checks that:
//   - every job is accepted or dead-lettered, and the brokers confirm no acceptance twice;
//   - the consumer group reads and commits every job, and no partition ever has two owners.
func TestGroupsUnderFaults(t *testing.T) {
	seed := cmp.Or(*seed, uint64(time.Now().UnixNano()))
	t.Logf("-jobs %d -rounds %d -seed %d", *jobCount, *rounds, seed)
	cluster := sluicetest.NewCluster(t, sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, 3), Properties: append(slices.Clone(impatient),
		"group.consumer.heartbeat.interval.ms=500", "group.consumer.min.heartbeat.interval.ms=500",
		"group.share.heartbeat.interval.ms=500", "group.share.min.heartbeat.interval.ms=500",
		"group.share.record.lock.duration.ms=5000", "group.share.min.record.lock.duration.ms=5000",
		"offsets.topic.num.partitions=3", "share.coordinator.state.topic.num.partitions=3")})
	cluster.Launch()
	cluster.WaitReady()
	n := &nemesis{
		trial:  &trial{Cluster: cluster, client: open(t, cluster.Bootstrap())},
		random: rand.New(rand.NewPCG(seed, 0)),
		harms:  slices.DeleteFunc(slices.Clone(harms), func(h harm) bool { return !strings.HasPrefix(h.name, "kill") }),
	}
	t.Cleanup(n.client.Close)
	t.Cleanup(func() { n.keepData(t) })
	createJobQueue(t, n.client, topic)

	l := &jobLedger{t: t, seeds: cluster.Bootstrap(), topic: topic, jobs: make([]jobOutcome, *jobCount), owners: map[int32]*kgo.Client{}}
	l.startDeadLetterReader()
	var stopWorker, stopReader func()
	for range shareMembers {
		stopWorker = l.startWorker()
	}
	for range consumerMembers {
		stopReader = l.startReader()
	}
	producer := open(t, cluster.Bootstrap(), kgo.UnknownTopicRetries(-1), kgo.MaxBufferedRecords(*jobCount))
	defer producer.Close()
	for round := range *rounds {
		first, end := *jobCount*round / *rounds, *jobCount*(round+1) / *rounds
		for id := first; id < end; id++ {
			key := strconv.AppendInt(nil, int64(id), 10)
			producer.Produce(t.Context(), &kgo.Record{Topic: topic, Key: key}, func(_ *kgo.Record, err error) {
				if err != nil && !t.Failed() {
					t.Errorf("producing job %d: %v", id, err)
				}
			})
		}
		// The fault strikes while the workers are in the middle of this round's jobs.
		sluicetest.Until(t, 3*progressLimit, "progress of the share group", func() bool {
			return l.count(jobOutcome.finished) >= first+(end-first)/4
		})
		t.Logf("round %d, %d jobs finished: %s", round+1, l.count(jobOutcome.finished), n.harm(t))
		stopWorker()
		stopReader()
		stopWorker, stopReader = l.startWorker(), l.startReader()
	}
	sluicetest.Eventually(t, 3*progressLimit, func(ctx context.Context) error {
		return errors.Join(l.unfinished(), groupsAtEnd(ctx, n.client, *jobCount))
	})
	t.Logf("accepted %d, confirmed %d, dead-lettered %d",
		l.count(func(j jobOutcome) bool { return j.accepted }),
		l.count(func(j jobOutcome) bool { return j.confirmed }),
		l.count(func(j jobOutcome) bool { return j.deadLettered }))
}

func createJobQueue(t *testing.T, cl *kgo.Client, topic string) {
	t.Helper()
	for name, configs := range map[string]map[string]*string{topic: nil, deadLetterTopic: {"errors.deadletterqueue.group.enable": new("true")}} {
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), partitions, 3, configs, name); err != nil {
			t.Fatal(err)
		}
	}
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroup,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
			{Name: "errors.deadletterqueue.topic.name", Value: new(deadLetterTopic)},
			{Name: "errors.deadletterqueue.copy.record.enable", Value: new("true")},
		},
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
