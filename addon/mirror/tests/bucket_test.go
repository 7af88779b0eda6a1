package tests

// A mirror into a cluster that has a bucket.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/addon/bucket/backup"
	"sluice/addon/doctor/health"
	"sluice/addon/mirror/mirroring"
	"sluice/addon/mirror/mirrors"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func withBucket(t *testing.T, interval time.Duration) func(_, destination *broker.Config) {
	bucket := brokertest.NewBucket(t)
	return func(_, destination *broker.Config) {
		destination.Admin, destination.TieredStorage = "new:9644", bucket.URL()
		destination.Overrides["sluice.tiered.state.interval.ms"] = fmt.Sprint(interval.Milliseconds())
		destination.Overrides["rlmm.config.remote.log.metadata.topic.num.partitions"] = "1"
	}
}

func (l mirrorLink) restore(request backup.Request) *backup.Report {
	l.Helper()
	body, err := json.Marshal(request)
	l.Must(err)
	post, err := http.NewRequestWithContext(l.Context(), http.MethodPost, "http://new:9644/api/v1/restore", bytes.NewReader(body))
	l.Must(err)
	post.Header.Set("Content-Type", "application/json")
	response, err := l.HTTP().Do(post)
	l.Must(err)
	defer response.Body.Close()
	events, err := io.ReadAll(response.Body)
	l.Must(err)
	for line := range strings.Lines(string(events)) {
		var event backup.RestoreEvent
		if json.Unmarshal([]byte(strings.TrimPrefix(line, "data: ")), &event) == nil && event.Report != nil {
			return event.Report
		}
	}
	l.Fatalf("no report in %s", events)
	return nil
}

func (l mirrorLink) storedEnds() (ends []int64) {
	l.Helper()
	for _, topic := range l.restore(backup.Request{Verify: true}).Topics {
		ends = append(ends, topic.Ends...)
	}
	return ends
}

func TestMirrorBucket_ADrillIsNoLoss(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		then func(mirrorLink) // before the next upload
		want string
	}{
		"the broker restarts": {func(l mirrorLink) { l.Restart(1) }, "1"},
		"a failover follows":  {func(l mirrorLink) { l.switchOver(mirrors.Stop{Force: true}) }, "2"},
	} {
		t.Run(name, func(t *testing.T) {
			const interval = 2 * time.Minute
			runMirror(t, 1, func(l mirrorLink) {
				l.source.CreateTopic("table", 1, "cleanup.policy=compact")
				l.source.CreateTopic("tiered", 1)
				l.CreateTopic("tiered", 1, "remote.storage.enable=true", "sluice.remote.upload.max.age.ms=1000")
				l.source.Send("table", "a:real")
				l.source.Send("tiered", "real")
				l.create(".*")
				l.awaitCopy("table", "tiered")
				l.switchOver(mirrors.Stop{Force: true})
				l.Send("table", "b:drill")
				l.Send("tiered", "drill")
				l.Pass(interval + 30*time.Second)
				l.Equal(l.storedEnds(), "[3 3]")

				l.accept(l.rejoin())
				l.awaitCopy("table", "tiered")
				l.Equal(l.restore(backup.Request{Repair: true, AcceptLoss: true}).Missing, "[]")
				l.sameRecords("table", "tiered")
				l.Pass(35 * time.Second)
				described, err := health.ReadBroker(l.Context(), l.Kafka, 1, health.Reading{Configs: true})
				l.Must(err)
				findings := health.Check(health.Cluster{Brokers: []health.Broker{described}, HasController: true})
				l.Equal(strings.Contains(fmt.Sprint(findings), "records-restorable"), "false")

				l.Equal(l.storedEnds()[0], "3")
				test.then(l)
				l.Pass(interval)
				l.Equal(l.storedEnds()[0], test.want)
			}, withBucket(t, interval))
		})
	}
}

// emptyAndStall makes the mirror empty topic t, and injects a fault at the source that stalls the new copy.
func (l mirrorLink) emptyAndStall() {
	l.source.CreateTopic("t", 1, "cleanup.policy=compact", "delete.retention.ms=60000", "max.compaction.lag.ms=1000")
	l.source.Send("t", "k:old")
	l.create("t")
	l.awaitCopy("t")
	l.pause()
	for i := range 5 {
		l.Pass(time.Minute)
		l.source.Send("t", fmt.Sprint("other:", i))
	}
	l.Equal(l.storedEnds(), "[1]")

	// Only a new copy looks up the source's start.
	controls := l.source.Nodes[0].Controls()
	l.Must(controls.AddFault(broker.Fault{API: "ListOffsets", ClientID: mirroring.ClientID, Error: "NOT_LEADER_OR_FOLLOWER"}))
	l.resume()
	l.Pass(2 * time.Minute)
	l.Equal(logRanges(l.Cluster, "t")["t"][0].End, "0")
	l.Equal(l.storedEnds(), "[1]")
}

func TestMirrorBucket_AForcedStopNamesAnEmptiedTopic(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.emptyAndStall()
		l.Contains(l.switchOver(mirrors.Stop{Force: true}).Audit, "`sluice restore t`")
		l.restore(backup.Request{Topics: []string{"t"}})
		l.Equal(logRanges(l.Cluster, "t")["t"][0].End, "1")
	}, withBucket(t, 10*time.Second))
}

func TestMirrorBucket_KeepsItsCopyWhileTheMirrorCopiesAgain(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		l.emptyAndStall()
		l.source.Nodes[0].Controls().ClearFaults()
		l.awaitCopy("t")
		l.Pass(uploads)
		l.Equal(l.storedEnds(), "[6]")
		l.Equal(l.switchOver(mirrors.Stop{Force: true}).Audit, "<nil>")
	}, withBucket(t, 10*time.Second))
}

func TestMirrorBucket_ADrillStaysUndoneAfterAFailover(t *testing.T) {
	t.Parallel()
	runMirror(t, 1, func(l mirrorLink) {
		for _, topic := range []string{"busy", "quiet"} {
			l.source.CreateTopic(topic, 1)
			l.CreateTopic(topic, 1, "remote.storage.enable=true", "sluice.remote.upload.max.age.ms=1000")
		}
		l.source.Send("busy", "real")
		l.create(".*")
		l.Pass(2 * time.Minute)
		l.switchOver(mirrors.Stop{Force: true})
		l.Send("busy", "drill")
		l.Send("quiet", "drill")
		l.Pass(2 * time.Minute)
		l.Equal(l.storedEnds(), "[3 1]")

		l.accept(l.rejoin())
		l.awaitCopy("busy", "quiet")
		l.switchOver(mirrors.Stop{Force: true})
		l.Equal(l.restore(backup.Request{Repair: true}).Missing, "[]")
		l.Pass(2 * time.Minute)
		l.Equal(l.storedEnds(), "[2 0]")
		l.Equal(l.restore(backup.Request{DryRun: true}).Damage, "[]")

		// The deleted segments do not end the grace period of earlier offsets.
		l.Must(kadm.NewClient(l.Kafka).DeleteRecords(l.Context(), kadm.Offsets{"busy": {0: {Topic: "busy", At: 1}}}))
		l.Pass(time.Minute)
		l.Equal(l.restore(backup.Request{Topics: []string{"busy"}}).Undeleted, "1")
	}, withBucket(t, 10*time.Second))
}
