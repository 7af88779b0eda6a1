package tests

// The undoing of a deletion that does not finish in one run.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket/backup"
	"sluice/addon/recovery"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

var undeletion = backup.Request{Topics: []string{"t"}}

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

// interruptUndeletion leaves topic t without a leader, because its restore waits for broker 3.
func (d *disaster) interruptUndeletion() {
	ctx, cancel := context.WithTimeout(d.Context(), 5*time.Second)
	defer cancel()
	d.Must(d.Node(3).Controls().AddFault(broker.Fault{ClientID: "broker-1-restore", DelayMs: 10_000}))
	_, err := d.restore(ctx, undeletion)
	d.Node(3).Controls().ClearFaults()
	if p, exists := d.partitions()["t"]; err == nil || !exists || p.Leader >= 0 {
		d.Fatalf("the restore has left %+v: %v", p, err)
	}
}

// finishUndeletion also checks that the topic is in the backup again.
func (d *disaster) finishUndeletion(records string) {
	d.Settle(time.Minute)
	if d.command(anywhere).Status == recovery.Healthy {
		d.Error("the plan does not show that the restore is unfinished")
	}
	d.topics = []string{"t"}
	d.Equal(d.command(anywhere, "--apply").Status, string(recovery.Healthy))
	d.Equal(d.read("t"), records)
	d.Equal(d.position("g", "t"), "1")
	d.expectBackup("last")
	d.topics = nil
	d.Equal(d.command(anywhere).Status, string(recovery.Healthy))
}

func (d *disaster) expectBackup(value string) {
	d.send(value, "t")
	d.Settle(30 * time.Second)
	verified, err := d.restore(d.Context(), backup.Request{Verify: true})
	d.Must(err)
	last := verified.Topics[len(verified.Topics)-1]
	d.Equal(fmt.Sprint(last.Name, last.Ends), fmt.Sprint("t", []int{len(d.read("t"))}))
}

func TestUndelete_IsFinishedByTheSameCommand(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*disaster){
		"interrupted": func(d *disaster) {
			d.interruptUndeletion()
			d.finishUndeletion("[kept]")
		},
		"restarted": func(d *disaster) { // the controller elects an empty log
			d.Pass(30 * time.Second) // a state records the deletion
			d.interruptUndeletion()
			d.Crash(1, 2, 3)
			d.run(1, 2, 3)
			d.finishUndeletion("[kept]")
		},
		"written to": func(d *disaster) { // the same command fails, and its advice works
			beforeDeletion := time.Now()
			d.Pass(30 * time.Second)
			d.interruptUndeletion()
			d.Crash(1, 2, 3)
			d.run(1, 2, 3)
			d.Settle(30 * time.Second)
			d.send("new", "t")
			d.Settle(30 * time.Second)
			report, err := d.restore(d.Context(), undeletion)
			d.Must(err)
			d.Contains(report.Failures, "`sluice copy t t-saved`, delete it, and restore it with --at")
			d.admin(func(ctx context.Context, admin *kadm.Client) { d.Must(admin.DeleteTopic(ctx, "t")) })
			synctest.Wait()
			report, err = d.restore(d.Context(), backup.Request{Topics: []string{"t"}, At: beforeDeletion})
			d.Must(err)
			d.Equal(report.Failures, "[]")
			d.Settle(30 * time.Second)
			d.Equal(d.command(anywhere, "--apply").Status, string(recovery.Healthy))
			d.Equal(d.read("t"), "[kept]")
			d.expectBackup("last")
		},
		"busy group": func(d *disaster) {
			member := d.join("g")
			d.topics = []string{"t"}
			d.Equal(d.command(anywhere, "--apply").Status, string(recovery.NeedsConsent))
			d.topics = nil
			report, err := d.restore(d.Context(), backup.Request{Selection: undeletion.Selection, AcceptLoss: true})
			d.Must(err)
			d.Contains(report.Failures, "it has members")
			d.expectBackup("later") // the records do not wait for the group
			member.Close()
			d.finishUndeletion("[kept later]")
		},
	}
	for i, name := range slices.Sorted(maps.Keys(tests)) {
		test := tests[name]
		for _, backupKey := range brokertest.Sample(i, "remote.storage.enable", "sluice.backup.enable") {
			t.Run(name+"/"+backupKey, func(t *testing.T) {
				atDisaster(t, 3, false, true, func(d *disaster) {
					d.deleteAfterBackup(backupKey)
					test(d)
				})
			})
		}
	}
}

func TestUndelete_IsGivenUpWithTheGracePeriod(t *testing.T) {
	t.Parallel()
	atDisaster(t, 3, false, true, func(d *disaster) {
		d.admin(func(ctx context.Context, admin *kadm.Client) {
			d.Must(admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "sluice.tiered.delete.grace.ms", Value: new("60000")}}))
		})
		d.deleteAfterBackup("sluice.backup.enable")
		d.interruptUndeletion()
		d.Settle(2 * time.Minute)
		d.Equal(d.command(anywhere, "--apply").Status, string(recovery.Healthy))
		d.expectBackup("last")
	})
}
