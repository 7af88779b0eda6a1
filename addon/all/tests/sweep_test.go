package tests

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/records/await"
	"sluice/broker/brokertest"
	"sluice/broker/config"
	"sluice/client/queue"
)

func at(offset int64) kadm.Offsets { return kadm.Offsets{"t": {0: {Topic: "t", At: offset}}} }

func wantLogStart(w *brokertest.Cluster, want string) {
	w.Helper()
	w.Pass(6 * time.Second)
	starts, err := w.Admin.ListStartOffsets(w.Context(), "t")
	w.Must(err)
	w.Equal(starts["t"][0].Offset, want)
}

func TestDeleteOnAck_NamesTheGroupThatHoldsIt(t *testing.T) {
	t.Parallel()
	for name, hold := range map[string]func(*brokertest.Cluster){
		"a position": func(w *brokertest.Cluster) { w.Must(w.Admin.CommitAllOffsets(w.Context(), "stray", at(0))) },
		"no position, but starts at the beginning": func(w *brokertest.Cluster) {
			w.Set(kmsg.ConfigResourceTypeGroupConfig, "stray", "share.auto.offset.reset", "earliest")
			stray := w.Worker("stray", "t")
			w.Take(stray, "", 0)
			stray.Close()
		},
		"a member that never commits": func(w *brokertest.Cluster) {
			w.Client(kgo.ConsumerGroup("stray"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
			w.Pass(5 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				w.CreateQueue(queue.Spec{Name: "t", DeleteOnAck: true})
				hold(w)
				w.Send("t", "0", "1")
				w.Pass(70 * time.Second)
				w.Problems("t", "") // the queue needs the records too
				w.Take(w.Worker("t", "t"), "0 1", kgo.AckAccept)
				w.Pass(70 * time.Second)
				wantLogStart(w, "0")
				if detail := w.Problems("t", "deletion_held"); !strings.Contains(detail, `"stray"`) {
					w.Errorf("the problem does not name the group: %s", detail)
				}
				w.Logged("delete on ack", "group", "stray")
				w.Must(await.Queue(w.Context(), w.Kafka, "t"))
			})
		})
	}
}

func TestDeleteOnAck_TheDoctorNamesAStrayReader(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "t", DeleteOnAck: true})
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "debug", at(0)))
		w.Send("t", "0", "1")
		wantLogStart(w, "0")
		w.Equal(doctorFinds(w, "queue-stray-reader"), "false") // the queue needs the records too
		w.Take(w.Worker("t", "t"), "0 1", kgo.AckAccept)
		wantLogStart(w, "0")
		w.Equal(doctorFinds(w, "sluice group delete debug --topic t"), "true")

		hide := kadm.NewACLs().Groups("debug").Allow("User:other").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
		w.Must(w.Admin.CreateACLs(w.Context(), hide))
		w.Converge()
		w.Equal([]bool{doctorFinds(w, "queue-stray-reader"), doctorFinds(w, "debug")}, "[true false]")
		w.Must(w.Admin.DeleteACLs(w.Context(), hide.AllowHosts()))
		w.Converge()

		w.Must(w.Admin.DeleteOffsets(w.Context(), "debug", kadm.TopicsSet{"t": {0: {}}}))
		wantLogStart(w, "2")
		w.Equal(doctorFinds(w, "queue-stray-reader"), "false")
	}, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
}

func TestRetention_TheDoctorNamesAQueueThatHoldsExpiredRecords(t *testing.T) {
	t.Parallel()
	for topic, stop := range map[string]bool{"events": false, "trial": true} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			findsAfter := func(d time.Duration, text string) bool {
				w.Must(w.Controls.AdvanceClock(w.Context(), d))
				return doctorFinds(w, text)
			}
			w.CreateQueue(queue.Spec{Name: "trial", Topic: topic})
			w.Send(topic, "job")
			if stop {
				w.Must(w.Queues.DeleteProgress(w.Context(), "trial"))
			}
			w.Equal(findsAfter(6*24*time.Hour, "queue-holds-records"), "false")
			w.Equal(findsAfter(2*24*time.Hour, "1 expired record for queue trial, which has unfinished jobs in topic "+topic), "true")
			w.Equal(doctorFinds(w, "`sluice queue delete trial`"), "true")
			w.Must(w.Queues.Delete(w.Context(), "trial"))
			w.Equal(findsAfter(time.Second, "queue-holds-records"), "false")
		})
	}
}

// A purge would drop the jobs in the queue's other topics, and free nothing.
func TestRetention_TheDoctorAdvisesNoPurgeOfAMovedQueue(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "t", Partitions: 1})
		w.Send("t", "job")
		w.Must(w.Queues.DeleteProgress(w.Context(), "t"))
		w.CreateTopic("other", 1)
		w.Send("other", "new")
		worker := w.Worker("t", "other")
		w.Take(worker, "new", kgo.AckAccept)
		worker.Close()
		w.Pass(time.Minute)
		w.Must(w.Controls.AdvanceClock(w.Context(), 8*24*time.Hour))
		w.Equal([]bool{doctorFinds(w, "`sluice config set topic t retention.ms=7d`"), doctorFinds(w, "queue purge")}, "[true false]")
		w.Set(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "604800000")
		w.Pass(time.Minute)
		w.Must(w.Controls.AdvanceClock(w.Context(), time.Second))
		wantLogStart(w, "1")
	})
}

func TestRetention_TheDoctorsPurgeFreesTheTopic(t *testing.T) {
	t.Parallel()
	const month = 30 * 24 * time.Hour
	for _, spec := range []queue.Spec{{Name: "t"}, {Name: "t", Delay: month}, {Name: "t", TTL: month}, {Name: "q", Topic: "t", FIFO: true}} {
		brokertest.Run(t, 1, func(w *brokertest.Cluster) {
			w.CreateQueue(spec)
			w.Send("t", "job dedup-id=1")
			w.Pass(11 * time.Minute) // the window of deduplication ignores AdvanceClock
			w.Must(w.Controls.AdvanceClock(w.Context(), 8*24*time.Hour))
			w.Equal([]bool{doctorFinds(w, "`sluice queue purge "+spec.Name+"`"), doctorFinds(w, "group delete")}, "[true false]")
			w.Must(w.Queues.Purge(w.Context(), spec.Name))
			w.Must(w.Controls.AdvanceClock(w.Context(), time.Second))
			wantLogStart(w, "1")
		})
	}
}
