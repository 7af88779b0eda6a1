package tests

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/doctor/health"
	"sluice/addon/mirror/mirroring"
	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/broker/assembly/broker"
	"sluice/client/access"
	"sluice/internal/auth/acl"
	"sluice/internal/retry"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

func TestMirrorAudit_Verify(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		for _, topic := range []string{"t", "__heartbeat"} {
			l.source.CreateTopic(topic, 1, "retention.ms=3600000")
		}
		sendEach(l.source, "t", "a", "b")
		l.Must(openTransaction(l.source, "x", "t", "aborted").EndTransaction(l.Context(), kgo.TryAbort))
		commitOffset(l.source, "g", "t", 1)
		l.create(".*")
		l.Pass(time.Minute)
		l.Set(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "7200000")
		l.source.Set(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1800000")
		l.Pass(time.Minute)
		l.Contains(l.supervised().Notes, "topic t keeps the retention.ms=7200000")
		audit := l.verify(true)
		l.Equal(fmt.Sprint(audit.Loses, audit.Topics, audit.Groups, audit.Records), "false 1 1 4")
		l.Equal(audit.Findings, "[topic t has retention.ms=1800000 on the source, and 7200000 here "+
			"topic __heartbeat begins with two underscores, so only a pattern that begins with them copies it]")

		l.pause()
		l.source.Send("t", "late")
		l.Equal(l.verify(false).Findings[0], "t-0 has reached offset 4 of 5")
		l.Equal(logRanges(l.Cluster, "t")["t"][0].End, "4")
		l.Contains(l.switchOver(mirrors.Stop{}).Audit.Findings, "__heartbeat")
		l.Equal(l.verify(true).Loses, "false")
		l.source.Send("t", "forgotten")
		l.Contains(l.verify(false).Findings, "t-0 has switched over at offset 5, and the source has reached 6")

		l.Must(l.source.Controls.AddFault(broker.Fault{ClientID: mirroring.ClientID, Drop: "before"}))
		l.Equal(l.verify(false).Loses, "true") // an audit that has compared nothing does not pass
	})
}

func TestMirrorAudit_RehearsalsAndMovedGroups(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		for _, topic := range []string{"t", "u"} {
			l.source.CreateTopic(topic, 1)
			sendEach(l.source, topic, "a", "b", "c")
		}
		for _, group := range []string{"rehearsed", "moved", "elsewhere"} {
			commitOffset(l.source, group, "t", 1)
		}
		l.source.CreateTopic("other", 1)
		l.source.Poll(l.source.Client(kgo.ConsumerGroup("elsewhere"), kgo.ConsumeTopics("other"))) // its old offset blocks nothing
		l.createWith(definition.Source{}, mirror.Spec{Topics: []string{"t|u"}, ExcludeGroups: []string{"moved"}})
		l.Pass(20 * time.Second)
		commitOffset(l.Cluster, "moved", "t", 3)
		rehearsal := l.Client(kgo.ConsumerGroup("rehearsed"), kgo.ConsumeTopics("t", "u"))
		for read := 0; read < 5; {
			read += len(rehearsal.PollFetches(l.Context()).Records())
		}
		l.Must(rehearsal.CommitUncommittedOffsets(l.Context()))
		l.stopWaitsFor("group rehearsed has members here")
		rehearsal.Close()
		l.switchOver(mirrors.Stop{})
		l.Equal([]int64{committedOffset(l.Cluster, "rehearsed", "t"), committedOffset(l.Cluster, "rehearsed", "u"), committedOffset(l.Cluster, "moved", "t")}, "[1 -1 3]")
	})
}

func TestMirrorAudit_ForcedStopAfterARehearsal(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		sendEach(l.source, "t", "a", "b", "c")
		commitOffset(l.source, "g", "t", 1)
		l.source.CreateTopic("unread", 1)
		l.source.Send("unread", "a")
		l.create("t", "unread")
		l.Pass(20 * time.Second)
		l.pause()
		commitOffset(l.Cluster, "g", "t", 3)
		commitOffset(l.Cluster, "g", "unread", 1)
		l.stop(mirror.Force)
		l.Equal([]int64{committedOffset(l.Cluster, "g", "t"), committedOffset(l.Cluster, "g", "unread")}, "[1 -1]")
	})
}

func TestMirrorAudit_Console(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		call := func(method, path, body string) string {
			l.Helper()
			request, err := http.NewRequestWithContext(l.Context(), method, "http://new:9644/api/v1/console/"+path, strings.NewReader(body))
			l.Must(err)
			request.Header.Set("Content-Type", "application/json")
			response, err := l.HTTP().Do(request)
			l.Must(err)
			defer response.Body.Close()
			text, err := io.ReadAll(response.Body)
			l.Must(err)
			return fmt.Sprint(response.StatusCode, " ", string(text))
		}
		l.source.CreateTopic("t", 1)
		open := openTransaction(l.source, "x", "t", "a")
		l.create("t")
		l.awaitCopy("t")
		l.Contains(call("GET", "topics", ""), `"mirrored":true`)
		l.Contains(call("GET", "mirror/audit?name=none", ""), "404")
		l.Contains(call("GET", "mirror/audit?name=old", ""), "t-0 has an open transaction")
		l.Contains(call("POST", "mirror/pause?name=old", ""), "200")
		l.awaitState(status.Paused)
		l.Contains(call("POST", "mirror/stop?name=old", "{}"), "goes on as before. t-0 has an open transaction")
		l.awaitState(status.Paused)
		l.Must(open.EndTransaction(l.Context(), kgo.TryCommit))
		l.Contains(call("POST", "mirror/resume?name=old", "{}"), "200")
		l.Contains(call("POST", "mirror/stop?name=old", `{"topics":["t"]}`), "200")
		l.Must(writeError(l.Cluster, "t"))
		l.Contains(call("POST", "mirror/rejoin?name=old", "{}"), "409")
		l.Contains(call("POST", "mirror/rejoin?name=old", `{"topics":["t"]}`), "200")
		loss := l.awaitState(status.Discards).Losses()[0].Loss
		l.Contains(call("POST", "mirror/resume?name=old", fmt.Sprintf(`{"accept":[%q]}`, loss)), "200")
		l.awaitCopy("t")
		l.sameRecords("t")
	}, func(_, destination *broker.Config) { destination.Admin = "new:9644" })
}

func TestMirrorAudit_Stages(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		for _, app := range []string{"shop", "rest", "side"} {
			l.source.CreateTopic(app, 1)
			sendEach(l.source, app, "a", "b")
			commitOffset(l.source, app, app, 1)
			l.Must(access.CreateACLs(l.Context(), l.source.Kafka, []acl.Binding{mirrorACL(app, acl.Topic, app, acl.Allow), mirrorACL(app, acl.Group, app, acl.Allow)}))
		}
		l.createWith(definition.Source{}, mirror.Spec{Topics: []string{"shop|rest"}, ACLs: true})
		l.awaitCopy("shop", "rest")
		openTransaction(l.source, "x", "rest", "open") // it holds up neither stage
		commitOffset(l.source, "shop", "shop", 2)
		side := mirrorLink{l.Cluster, l.source, "side"}
		side.createWith(definition.Source{}, mirror.Spec{Topics: []string{"side"}, ACLs: true})
		side.switchOver(mirrors.Stop{})
		l.switchOver(mirrors.Stop{Topics: []string{"shop"}})
		l.Equal(committedOffset(l.Cluster, "shop", "shop"), "2")
		l.Must(writeError(l.Cluster, "shop"))
		l.refused(writeError(l.Cluster, "rest"), kerr.PolicyViolation)
		commitOffset(l.Cluster, "shop", "shop", 4)
		l.Must(mirrors.Delete(l.Context(), l.Kafka, side.name))
		for _, app := range []string{"shop", "rest", "side"} {
			revokeAll(l.source, app)
		}
		l.Restart(1)
		l.Pass(time.Minute)
		l.awaitState(status.Running)
		l.Equal(fmt.Sprint(len(aclsOf(l.Cluster, "shop")), len(aclsOf(l.Cluster, "side")), len(aclsOf(l.Cluster, "rest")), committedOffset(l.Cluster, "shop", "shop")), "2 2 0 4")

		back := l.back() // one stage goes back while the mirror copies the others
		back.create("shop")
		back.switchOver(mirrors.Stop{})
		l.Equal(committedValues(l.source, "shop"), "0:a 1:b 3:local")
	}, withAuthorizers)
}

func TestMirrorAudit_Drill(t *testing.T) {
	t.Parallel()
	runMirror(t, 3, func(l mirrorLink) {
		for _, topic := range []string{"idle", "used"} {
			l.source.CreateTopic(topic, 1)
			l.source.Send(topic, "a")
		}
		open := openTransaction(l.source, "x", "idle", "open")
		commitOffset(l.source, "g", "used", 1)
		l.create(".*")
		for range 2 {
			l.awaitCopy("idle", "used")
			l.switchOver(mirrors.Stop{Force: true})
			l.Send("used", "drill")
			commitOffset(l.Cluster, "g", "used", logRanges(l.Cluster, "used")["used"][0].End)
			l.source.Send("used", "b")
			m := l.rejoin()
			l.Equal(fmt.Sprintln(len(m.Failures()), m.Failures()[0].Subject, m.State), "1 topic used would-discard\n")
			l.accept(m)
		}
		l.Must(open.EndTransaction(l.Context(), kgo.TryCommit))
		l.awaitCopy("idle", "used")
		l.sameRecords("idle", "used")
		l.Equal(committedValues(l.Cluster, "idle"), "0:a 1:open")
		l.switchOver(mirrors.Stop{})
		l.Equal(committedOffset(l.Cluster, "g", "used"), "1")
		l.resume() // the last rejoin is still in the definition
		l.Pass(time.Minute)
		l.Must(writeError(l.Cluster, "used"))
	})
}

func TestMirrorAudit_DivergedCopyResumes(t *testing.T) {
	t.Parallel()
	for _, later := range [][]string{{}, {"x", "y"}, {"x", "y", "z"}} {
		runMirror(t, 1, func(l mirrorLink) {
			l.source.CreateTopic("t", 2)
			l.source.SendTo("t", 0, "a")
			l.source.SendTo("t", 1, "intact")
			l.Must(l.source.Controls.SaveSnapshot(l.Context(), "early"))
			l.source.SendTo("t", 0, "b")
			l.source.SendTo("t", 0, "c")
			l.create("t")
			l.awaitCopy("t")
			l.pause()
			l.Must(l.source.Controls.RestoreSnapshot(l.Context(), "early"))
			for _, value := range later {
				l.source.SendTo("t", 0, value)
			}
			if len(later) > 0 {
				l.Contains(l.verify(true).Findings, "t-0 has another record than the source at offset 1")
			}
			l.resume()
			m := l.await("the offer", func(m mirrors.Mirror) bool { return len(m.Losses()) > 0 })
			l.Contains(m.Losses(), "offsets 1 to 2 of partition 0")
			l.Equal(committedValues(l.Cluster, "t"), "0:a 1:b 2:c")
			l.accept(m)
			l.source.SendTo("t", 1, "more")
			l.awaitCopy("t")
			l.sameRecords("t")
			l.switchOver(mirrors.Stop{})
		})
	}
}

func TestMirrorAudit_OffsetsWaitForOutput(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("in", 1)
		l.source.CreateTopic("out", 1)
		sendEach(l.source, "in", "a", "b")
		commitOffset(l.source, "g", "in", 1)
		l.create(".*")
		l.Pass(20 * time.Second)
		fault, err := l.source.Controls.AddFault(broker.Fault{API: "Fetch", ClientID: mirroring.ClientID, Error: "NOT_LEADER_OR_FOLLOWER"})
		l.Must(err)
		l.Pass(20 * time.Second)
		l.source.Send("out", "B")
		commitOffset(l.source, "g", "in", 2)
		l.Pass(plan.MaxHold - time.Second)
		l.Equal(committedOffset(l.Cluster, "g", "in"), "1")
		l.Eventually("the end of the hold", func() bool { return committedOffset(l.Cluster, "g", "in") == 2 })
		l.Pass(time.Second)
		l.Contains(l.supervised().Notes, "group offsets are ahead of the records or the open transactions in out")
		l.Must(l.source.Controls.RemoveFault(fault.ID))
		l.await("the output", func(m mirrors.Mirror) bool { return len(m.Notes) == 0 })
		l.Equal(l.switchOver(mirrors.Stop{Force: true}).Audit, "<nil>")
	})
}

func TestMirrorAudit_FewerReplicas(t *testing.T) {
	t.Parallel()
	runMirror(t, 3, func(l mirrorLink) {
		l.Must(l.source.Admin.CreateTopic(l.Context(), 1, 3, nil, "t"))
		l.create("t")
		l.Pass(20 * time.Second)
		l.Equal(l.verify(false).Findings, "[topic t has a replication factor of 1 here, and of 3 on the source]")
		b, err := health.ReadBroker(l.Context(), l.Kafka, 1, health.Reading{Configs: true})
		l.Must(err)
		l.Contains(health.Check(health.Cluster{Brokers: []health.Broker{b, {ID: 2}}, HasController: true}), "mirror old has fewer replicas than its source for t")
	}, func(_, destination *broker.Config) { destination.Overrides["default.replication.factor"] = "1" })
}

func TestMirrorAudit_ConfigsPrecedeRecords(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.CreateTopic("adopted", 1)
		l.createWith(definition.Source{}, mirror.Spec{Topics: []string{".*"}})
		l.Pass(time.Second) // the slow steps have run, and are not due again
		for _, topic := range []string{"adopted", "created"} {
			l.source.CreateTopic(topic, 1, "cleanup.policy=compact", "min.compaction.lag.ms=86400000")
			l.source.Send(topic, "k:v")
		}
		l.awaitCopy("adopted", "created")
		l.Equal(topicConfig(l.Cluster, "adopted", "min.compaction.lag.ms")+topicConfig(l.Cluster, "created", "min.compaction.lag.ms"), "8640000086400000")
	})
}

func TestMirrorAudit_ListsOverridesThatAreNotCopied(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1, "flush.messages=1", "min.insync.replicas=1", "leader.replication.throttled.replicas=*")
		l.create("t")
		l.Pass(10 * time.Second)
		found := l.verify(false).Findings
		l.Equal(len(found), "1")
		l.Contains(found, "has flush.messages=1 on the source")
	})
}

func TestMirrorAudit_AShortTransactionIsNoLoss(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("t", 1)
		l.create("t")
		l.Pass(10 * time.Second)
		producer := openTransaction(l.source, "x", "t", "a")
		committed := make(chan error, 1)
		time.AfterFunc(2*time.Second, func() { committed <- producer.EndTransaction(l.Context(), kgo.TryCommit) })
		l.Equal(l.verify(false).Loses, "false")
		l.Must(<-committed)
	})
}

func TestMirrorAudit_CountsBusyPartitions(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.source.CreateTopic("a", 1)
		l.source.CreateTopic("b", 1)
		l.create(".*")
		l.awaitCopy("a", "b")
		// The copies advance between two of the audit's requests.
		l.Must(l.source.Controls.AddFault(broker.Fault{API: "ListOffsets", DelayMs: 2000}))
		ctx, stop := context.WithCancel(l.Context())
		defer stop()
		go func() {
			for range retry.Every(500 * time.Millisecond).Loop(ctx) {
				l.source.Kafka.ProduceSync(ctx, &kgo.Record{Topic: "a"}, &kgo.Record{Topic: "b"})
			}
		}()
		l.Equal(l.verify(false).CountingBusy().Findings, "[partitions that have passed the source's end as it was read, which is usual under load: 2, such as a-0]")
	})
}
