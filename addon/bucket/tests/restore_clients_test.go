package tests

// The restore of a deleted topic while the cluster is in use.

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/protocol/ext/queuewire"
)

// restoreBesideMembers expects a refusal that changes nothing, and then accepts the loss.
func (w *restoreWorld) restoreBesideMembers(topic string) *backup.Report {
	w.Helper()
	report := w.restore(topic)
	w.Equal(report.Refused, "true")
	w.Contains(report.Damage, "because it has members")
	listed, err := new(kmsg.MetadataRequest).RequestWith(w.Context(), w.Kafka)
	w.Must(err)
	for _, t := range listed.Topics {
		w.Equal(*t.Topic == topic, "false")
	}
	return w.command(backup.Request{Topics: []string{topic}, AcceptLoss: true})
}

func (w *restoreWorld) deletesOnAck(topic string) bool {
	described, err := w.Admin.DescribeTopicConfigs(w.Context(), topic)
	w.Must(err)
	for _, c := range described[0].Configs {
		if c.Key == queuewire.DeleteOnAck {
			return c.MaybeValue() == "true"
		}
	}
	return false
}

func TestUndelete_NeedsNoConsentForGroupsThatLoseNothing(t *testing.T) {
	atSite(t, 1, func(s *site) {
		w := s.start(machine{})
		w.apply("topics: [{name: other, values: [a]}, {name: t, values: [a], configs: {" + tiered + "}}]")
		w.commit("idle", "t", 1)
		w.commit("idle", "other", 1)
		w.commit("busy", "other", 1)
		w.client(kgo.ConsumerGroup("busy"), kgo.ConsumeTopics("other"))
		w.settle()
		w.deleteTopic("t")
		w.settle()
		w.Equal(w.restore("t").Failures, "[]")
		w.Equal(w.position("idle", "t"), "1")
		w.client(kgo.ConsumerGroup("idle"), kgo.ConsumeTopics("t"))
		w.settle()
		w.Equal(w.restore("t").Failures, "[]")
	})
}

func TestUndelete_SetsDeleteOnAckUnlessThatCouldLoseJobs(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		prepare func(*restoreWorld)
		sets    bool
	}{
		"one group":  {func(*restoreWorld) {}, true},
		"two groups": {func(w *restoreWorld) { w.commit("audit", "jobs", 0) }, false},
		"a group that starts at the end": {func(w *restoreWorld) {
			w.Set(kmsg.ConfigResourceTypeGroupConfig, "jobs", "share.auto.offset.reset", "latest")
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			atSite(t, 1, func(s *site) {
				w := s.start(machine{})
				w.apply("{topics: [{name: other}], queues: [{name: jobs, delete-on-ack: true, topic-configs: {sluice.backup.enable: true}, values: [a]}]}")
				test.prepare(w)
				w.Poll(w.Worker("jobs", "other"))
				w.settle()
				w.deleteTopic("jobs")
				w.settle()
				failures := fmt.Sprint(w.restoreBesideMembers("jobs").Failures)
				w.Contains(failures, "group jobs: it has members")
				w.settle()
				w.Equal(w.deletesOnAck("jobs"), fmt.Sprint(test.sets))
				w.Equal(strings.Contains(failures, "`sluice config set topic jobs "+queuewire.DeleteOnAck+"=true"), fmt.Sprint(!test.sets))
			})
		})
	}
}

func TestUndelete_ReportsItsWaitForAnUpload(t *testing.T) {
	atSite(t, 1, func(s *site) {
		var stalled atomic.Bool
		stalls.Store(filepath.Clean(s.bucket.Dir), &stalled)
		w := s.start(machine{})
		w.apply("topics: [{name: t, values: [a], configs: {" + tiered + "}}]")
		w.settle()
		stalled.Store(true)
		defer stalled.Store(false)
		w.deleteTopic("t")
		w.Pass(5 * time.Second)
		_, first := w.ask(w.Context(), "admin", backup.Request{Topics: []string{"t"}}, "progress")
		w.Contains(first, "waiting for a running backup")
	})
}
