package tests

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/client"
	"sluice/client/queue"
	"sluice/internal/retry"
	"sluice/protocol/ext/queuewire"
)

func TestRestoredQueue_IsNotStartedByAPollingWorker(t *testing.T) {
	restoreBesidePoller(t, func(*restoreWorld) {})
}

func TestRestoredQueue_GetsItsOffsetsFromARepeatedRestore(t *testing.T) {
	restoreBesidePoller(t, func(w *restoreWorld) {
		ctx, interrupt := context.WithTimeout(w.Context(), time.Millisecond) // the restore pauses once it has created the topic
		defer interrupt()
		w.ask(ctx, "admin", backup.Request{Topics: []string{"jobs"}}, "")
		w.sleep(time.Minute)
		w.Must(w.Queues.DeleteProgress(w.Context(), "jobs"))
		topics, err := w.Admin.ListTopics(w.Context(), "jobs")
		w.Must(err)
		w.Equal(topics["jobs"].Partitions[0].Leader, "-1")
	})
}

func TestRestoredQueue_KeepsItsOldJobsInASharedTopic(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("brokers: [{name: default, configs: {log.retention.ms: 10000}}]\n" +
			"topics: [{name: events, configs: {" + offloading + ", " + queuewire.KeepUnfinished + ": true}}]\nqueues: [{name: jobs, topic: events}]")
		w.fill("events", "a")
		w.sleep(time.Minute)
		w.deleteTopic("events")
		w.settle()
		var restoring sync.WaitGroup
		restoring.Go(func() { w.Equal(w.restore("events").Failures, "[]") })
		for range retry.Every(time.Millisecond).Loop(w.Context()) { // retention starts with the leader
			request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("events")}}}
			response, err := request.RequestWith(w.Context(), w.Kafka)
			w.Must(err)
			if partitions := response.Topics[0].Partitions; len(partitions) > 0 && partitions[0].Leader >= 0 {
				break
			}
		}
		jobs, err := w.Queues.Describe(w.Context(), "jobs")
		restoring.Wait()
		w.Must(err)
		w.Equal(jobs.Total(), "1")
		w.sleep(2 * time.Minute)
		jobs, err = w.Queues.Describe(w.Context(), "jobs")
		w.Must(err)
		w.Equal(jobs.Total(), "1")
	})
}

// queuedTopics has a queue on each topic. The brokers' retention deletes the jobs only of shared, which says so.
const queuedTopics = "brokers: [{name: default, configs: {log.retention.ms: 1h}}]\n" +
	"topics: [{name: shared, configs: {" + offloading + ", " + queuewire.KeepUnfinished + ": false}}, {name: waiting, configs: {" + offloading + "}}]\n" +
	"queues: [{name: a, topic: shared}, {name: b, topic: waiting}, {name: own, topic-configs: {" + offloading + "}}]"

func (w *restoreWorld) fillQueuedTopics() {
	w.apply(queuedTopics)
	for _, topic := range []string{"own", "shared", "waiting"} {
		w.fill(topic, "job")
	}
	w.sleep(time.Minute)
}

func (w *restoreWorld) queuedStarts() (starts []int64) {
	for _, topic := range []string{"own", "shared", "waiting"} {
		starts = append(starts, w.offset(topic, (*kadm.Client).ListStartOffsets))
	}
	return starts
}

func TestRestore_NamesTheTopicsWhoseJobsAConfirmationDeletes(t *testing.T) {
	atSite(t, 1, func(s *site) {
		old := s.start(machine{id: oldID})
		old.fillQueuedTopics()
		old.halt()
		old.sleep(2 * time.Hour)
		next := s.start(successorOf(oldID))
		next.Equal(next.restore().Losses, "[topic shared has segments older than its retention.ms, which the cluster deletes once the restore is confirmed]")
		next.Equal(next.command(backup.Request{Confirm: true, DryRun: true}).Losses, "[the segments of topic shared that are older than its retention.ms]")
		next.command(backup.Request{Confirm: true})
		next.sleep(time.Minute)
		next.Equal(next.queuedStarts(), "[0 1 0]")
	})
}

func TestUndelete_BringsBackTheJobsThatRetentionSpares(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.fillQueuedTopics()
		for _, topic := range []string{"own", "shared", "waiting"} {
			w.configure(topic, "retention.bytes", new("0"))
			w.settle()
			w.configure(topic, "retention.bytes", nil)
		}
		w.apply("brokers: [{name: default, configs: {log.retention.ms: 10000}}]")
		w.sleep(time.Minute)
		w.Equal(w.queuedStarts(), "[1 1 1]")
		w.Contains(w.restore("own", "shared", "waiting").Notes, "topic shared does not get back 1 offset")
		w.Equal(w.queuedStarts(), "[0 1 0]")
	})
}

func restoreBesidePoller(t *testing.T, before func(*restoreWorld)) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("queues: [{name: jobs, topic-configs: {" + tiered + "}, values: [a, b, c]}]")
		queues := queue.NewClient(w.Kafka)
		w.Must(queues.Purge(w.Context(), "jobs"))
		w.fill("jobs", "d")
		w.sleep(time.Minute)
		w.deleteTopic("jobs")
		w.settle()
		before(w)

		ctx, stop := context.WithCancel(w.Context())
		defer stop()
		var polling sync.WaitGroup
		polling.Go(func() {
			for range retry.Every(5 * time.Millisecond).Loop(ctx) {
				kafka := w.Client() // without cached metadata, as in an SQS request
				attempt, cancel := context.WithTimeout(ctx, 5*time.Millisecond)
				_ = queue.NewClient(kafka).TryStart(attempt, "jobs") // fails while the partition has no leader
				cancel()
				kafka.Close()
			}
		})
		w.Equal(w.restore("jobs").Failures, "[]")
		stop()
		polling.Wait()
		jobs, err := queues.Describe(w.Context(), "jobs")
		w.Must(err)
		w.Equal(jobs.Total(), "1")
	})
}

func TestRecreatedQueue_IsNamedBeforeTheFirstStep(t *testing.T) {
	runRestore(t, 1, func(w *restoreWorld) {
		w.apply("queues: [{name: jobs, topic-configs: {" + tiered + "}, values: [a]}]")
		w.settle()
		queues := queue.NewClient(w.Kafka)
		dryRun := backup.Request{Topics: []string{"jobs"}, DryRun: true}
		deleteTopic := func() {
			w.Must(w.Admin.DeleteTopic(w.Context(), "jobs"))
			w.settle()
		}
		deleteTopic()
		w.Equal(w.command(dryRun).Notes, "[]") // the queue still has its own settings

		w.Must(queues.Delete(w.Context(), "jobs"))
		w.apply("queues: [{name: jobs, ttl: 1m}]")
		refused := w.restore("jobs")
		w.Contains(refused.Failures, "`sluice copy dlq.jobs dlq.jobs-saved`")
		w.Contains(refused.Failures, "`sluice queue delete jobs`")
		w.Contains(refused.Failures, "--state "+refused.State.Key)

		deleteTopic()
		w.Contains(w.command(dryRun).Notes, "sluice.share.ttl.ms")
		if report, _ := w.ask(w.Context(), "admin", backup.Request{Selection: dryRun.Selection}, "queue jobs keeps settings"); report != nil {
			w.Error("only the final report names the settings")
		}
		w.Equal(w.restore("jobs").Failures, "[]")

		w.Must(queues.Delete(w.Context(), "jobs"))
		w.settle()
		report := w.command(backup.Request{Topics: []string{"jobs"}, State: refused.State.Key})
		w.Equal(append(report.Notes, report.Failures...), "[]")
		w.Equal(w.committed("jobs", 0), "[0=a]")
	})
}

// The queue's configs return first, and must not keep the group from returning.
func TestRestore_AClassicGroupWithAQueuesName(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: events, configs: {" + tiered + "}, values: [a, b]}]")
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: "events", At: 1, LeaderEpoch: -1, Metadata: "kept"})
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "jobs", offsets))
		w.Must(client.AlterConfigs(w.Context(), w.Kafka, kmsg.ConfigResourceTypeGroupConfig, "jobs", client.ConfigChange{Name: queuewire.Enable, Value: new("true")}))
		w.settle()
		w.deleteTopic("events")
		w.settle()
		_ = w.Queues.DeleteProgress(w.Context(), "jobs") // it may have gone with its only topic
		w.Equal(w.restore("events").Failures, "[]")
		restored, err := w.Admin.FetchOffsets(w.Context(), "jobs")
		w.Must(err)
		w.Equal(restored["events"][0].At, "1")
		w.Equal(restored["events"][0].Metadata, "kept")
	})
}
