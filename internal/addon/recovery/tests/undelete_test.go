package tests

// The undoing of a deletion that does not finish in one run.

import (
	"context"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/addon/bucket/backup"
	"sluice/internal/addon/recovery"
)

var undeletion = backup.Request{Selection: backup.Selection{Topics: []string{"t"}}}

func (d *disaster) commit(group, topic string, offset int64) {
	d.admin(func(ctx context.Context, admin *kadm.Client) {
		var offsets kadm.Offsets
		offsets.AddOffset(topic, 0, offset, -1)
		d.Must(admin.CommitAllOffsets(ctx, group, offsets))
	})
}

// position returns -1 if the group has no offset.
func (d *disaster) position(group, topic string) int64 {
	at := int64(-1)
	d.admin(func(ctx context.Context, admin *kadm.Client) {
		offsets, err := admin.FetchOffsets(ctx, group)
		d.Must(err)
		if o, found := offsets.Lookup(topic, 0); found {
			at = o.At
		}
	})
	return at
}

// join gives a group a member that reads another topic.
func (d *disaster) join(group string) *kgo.Client {
	d.create("other", 2, 1, 2, 3)
	member := d.ClientOf(1, kgo.ConsumerGroup(group), kgo.ConsumeTopics("other"))
	d.Settle(10 * time.Second)
	return member
}

// deleteAfterBackup deletes topic t, whose one record group g has read.
func (d *disaster) deleteAfterBackup(backupKey string) {
	d.create("t", 2, 1, 2, 3)
	d.alter("t", backupKey, "true")
	d.send("kept", "t")
	d.commit("g", "t", 1)
	d.Settle(30 * time.Second)
	d.admin(func(ctx context.Context, admin *kadm.Client) { d.Must(admin.DeleteTopic(ctx, "t")) })
	synctest.Wait()
}

// interruptUndeletion leaves topic t without a leader.
func (d *disaster) interruptUndeletion() {
	ctx, cancel := context.WithCancel(d.Context())
	defer cancel()
	_, err := d.Internals(1).Restore(ctx, undeletion, func(step string) {
		if step == "restoring topic t (1 of 1)" {
			cancel()
		}
	})
	if p, exists := d.partitions()["t"]; err == nil || !exists || p.Leader >= 0 {
		d.Fatalf("the restore has left %+v: %v", p, err)
	}
}

func TestUndelete_IsFinishedAfterAnInterruption(t *testing.T) {
	for _, backupKey := range []string{"remote.storage.enable", "sluice.backup.enable"} {
		for _, pause := range []time.Duration{0, 30 * time.Second} { // in which a state records the deletion
			t.Run(backupKey+"/"+pause.String(), func(t *testing.T) {
				atDisaster(t, 3, false, true, func(d *disaster) {
					d.deleteAfterBackup(backupKey)
					d.Pass(pause)
					d.interruptUndeletion()
					d.Settle(time.Minute)
					d.command(anywhere, "--apply") // without the name, it must not elect the empty log
					d.topics = []string{"t"}
					d.Equal(d.command(anywhere, "--apply", "--accept-loss").Status, string(recovery.Healthy))
					d.Equal(d.read("t"), "[kept]")
					d.Equal(d.position("g", "t"), "1")

					d.send("later", "t")
					d.Settle(30 * time.Second)
					verified, err := d.restore(d.Context(), backup.Request{Verify: true})
					d.Must(err)
					d.Equal(verified.Topics[0].Ends, "[2]")
				})
			})
		}
	}
}

func TestUndelete_NamesTheStateWithTheOffsetsOfABusyGroup(t *testing.T) {
	atDisaster(t, 3, false, true, func(d *disaster) {
		d.deleteAfterBackup("sluice.backup.enable")
		member := d.join("g")
		report, err := d.restore(d.Context(), undeletion)
		d.Must(err)
		d.Contains(report.Failures, "sluice restore t --state ")
		d.send("later", "t")
		member.Close()
		d.Settle(time.Minute)

		again := undeletion
		again.State = regexp.MustCompile(`--state (\S+gz)`).FindStringSubmatch(report.Failures[0])[1]
		report, err = d.restore(d.Context(), again)
		d.Must(err)
		d.Equal(report.Failures, "[]")
		d.Equal(d.position("g", "t"), "1")
		d.Equal(d.read("t"), "[kept later]")
	})
}
