package tests

// The steps of "Keep a standby" and "Go back" in docs/operate/mirror.md, between secured clusters with buckets.

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/mirrors"
	"sluice/addon/mirror/status"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/broker/brokertest/newwork"
	"sluice/internal/auth/credentials"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
)

// runSecuredRegions passes the link to the standby, which test must create, and the primary.
func runSecuredRegions(t *testing.T, test func(l mirrorLink, primary *region)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		first := brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3)
		second := first.Neighbor(brokertest.NewDisks(3))
		for _, s := range []*brokertest.Separate{first, second} {
			s.Secure("admin")
			s.Configure(map[string]string{"share.coordinator.state.topic.num.partitions": "1", "log.retention.check.interval.ms": "5000"})
		}
		primary, standby := newRegion(first, 0), newRegion(second, 0)
		test(mirrorLink{standby.Cluster, primary.Cluster, "primary"}, primary)
	})
}

func (l mirrorLink) createAsAdmin() {
	l.Helper()
	login := credentials.Login{Mechanism: credentials.Plain, User: "admin", Password: "secret"}
	l.createWith(definition.Source{Login: login}, mirror.Spec{Topics: []string{".*"}, ACLs: true})
}

func TestFailover_ASecondOneRewindsNoGroup(t *testing.T) {
	runSecuredRegions(t, func(l mirrorLink, primary *region) {
		work := primary.BeginWork()
		primary.CreateTopic("t", 1)
		primary.Send("t", "a")
		commitOffset(primary.Cluster, "g", "t", 1)
		l.createAsAdmin()
		l.awaitCopy("t", newwork.Topic, newwork.Queue)
		l.Pass(time.Minute) // for the groups and the queue

		l.switchOver(mirrors.Stop{Force: true})
		l.Audit(work)
		l.Send("t", "b", "c")
		commitOffset(l.Cluster, "g", "t", 3)

		back := l.back()
		back.createAsAdmin()
		back.awaitCopy("t", newwork.Topic, newwork.Queue)
		back.switchOver(mirrors.Stop{})
		reached := committedOffset(back.Cluster, "g", "t")

		// The standby gets the primary's offsets, but not the record that they must wait for.
		primary.Send("t", "d")
		primary.disturb(broker.Fault{API: "Fetch", DelayMs: 600_000})
		l.Must(mirrors.Rejoin(l.Context(), l.Kafka, l.supervised(), nil))
		l.Pass(2 * time.Minute)
		if notes := fmt.Sprint(l.supervised().Notes); strings.Contains(notes, "--exclude-groups") {
			l.Errorf("the mirror advises to leave out a group that has gone back: %s", notes)
		}
		l.switchOver(mirrors.Stop{Force: true})

		if at := committedOffset(l.Cluster, "g", "t"); at < 3 || at > reached {
			l.Errorf("the group is at %d, after it had reached 3 here and %d on the primary", at, reached)
		}
		l.Counts(newwork.Queue, "")
		l.Audit(work)

		back.accept(back.rejoin()) // discards "d"
		back.awaitCopy("t", newwork.Topic, newwork.Queue)
		back.switchOver(mirrors.Stop{})
		back.Audit(work)
	})
}

func TestFailover_GoesBackToAPrimaryThatHasOffloaded(t *testing.T) {
	for name, uploadsBefore := range map[string]bool{"at a segment's end": true, "inside a segment": false} {
		t.Run(name, func(t *testing.T) {
			runSecuredRegions(t, func(l mirrorLink, primary *region) {
				work := primary.BeginWork()
				primary.CreateTopic("t", 1, "remote.storage.enable=true", "retention.ms=-1", uploadAge+"=-1")
				upload := tieredStandby{mirrorLink: l.back()}.upload
				primary.Send("t", "copied")
				l.createAsAdmin()
				open := openTransaction(primary.Cluster, "open", "t", "aborted-by-the-failover")
				l.awaitCopy("t", newwork.Topic, newwork.Queue)
				l.Pass(time.Minute)
				l.pause()
				if uploadsBefore {
					primary.Set(kmsg.ConfigResourceTypeTopic, "t", uploadAge, "1000") // rolls, and uploads after the commit
					primary.Pass(uploads)
					primary.Set(kmsg.ConfigResourceTypeTopic, "t", uploadAge, "-1")
				}
				primary.Must(open.EndTransaction(l.Context(), kgo.TryCommit))
				primary.Send("t", "uncopied")
				upload()
				primary.Set(kmsg.ConfigResourceTypeTopic, "t", "local.retention.ms", "1000")
				primary.Pass(time.Minute)
				l.Equal(localStart(primary.Cluster, "t"), "4")
				primary.Set(kmsg.ConfigResourceTypeTopic, "t", "local.retention.ms", "3600000")
				primary.Send("t", "local")

				l.switchOver(mirrors.Stop{Force: true})
				l.Send("t", "standby")
				l.Audit(work)

				back := l.back()
				back.createAsAdmin()
				halted := back.awaitState(status.Discards)
				l.Contains(halted.Losses(), "offsets 2 to 4 of partition 0")
				back.accept(halted)
				back.awaitCopy("t", newwork.Topic, newwork.Queue)
				back.switchOver(mirrors.Stop{})
				primary.Logged("discarding offloaded records", "local_log_start_offset", "4 4 4")
				l.Equal(topicConfig(primary.Cluster, "t", "remote.storage.enable"), "true")
				want := committedValues(l.Cluster, "t")
				l.Contains(want, "0:copied ")
				l.Equal(committedValues(primary.Cluster, "t"), want)
				primary.Audit(work)

				// The bucket and the disks agree about the new history.
				upload()
				primary.suffer(dataDisks, primary.IDs())
				primary.recoverFrom(dataDisks, primary.IDs())
				primary.Pass(5 * time.Second) // after an outage, a broker looks for the list of remote segments only that often
				l.Equal(committedValues(primary.Cluster, "t"), want)
			})
		})
	}
}

func localStart(c *brokertest.Cluster, topic string) int64 {
	c.Helper()
	return c.SumOf(c.Admin.ListLocalLogStartOffsets(c.Context(), topic))
}
