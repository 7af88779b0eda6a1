package tests

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/protocol/record"
)

// A batch's length in a remote segment is not trusted (KAFKA-20966).
func TestTiered_ADamagedBatchLengthIsRefused(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		l.write(30)
		l.awaitOffloaded()
		first := slices.Min(l.objects(".log"))
		content, err := os.ReadFile(first)
		l.Must(err)
		copy(content[8:], "\x7f\xff\xff\x00")
		l.Must(os.WriteFile(first, content, 0o600))
		if err := kerr.ErrorForCode(l.fetch(0).ErrorCode); !errors.Is(err, kerr.CorruptMessage) {
			l.Errorf("the damaged segment gives %v", err)
		}
		l.Want("another segment", l.fetch(29).ErrorCode, "0")
	})
}

// A follower that starts at the last tiered offset needs no remote segment if the leader's log starts
// in its local part (KAFKA-21190).
func TestTiered_AFollowerReturnsAfterTheRemotePartWasDeleted(t *testing.T) {
	fromLastTiered := func(c *broker.Config) { c.Overrides["follower.fetch.last.tiered.offset.enable"] = "true" }
	inTierLab(t, 3, fromLastTiered, "", func(l *tierLab) {
		follower := l.Partition().Leader%3 + 1
		l.Must(l.Controls.StopNode(l.Ctx, follower))
		l.write(40)
		l.awaitOffloaded()
		l.Must(l.alter("local.retention.ms=3600000"))
		_, err := l.adm.DeleteRecords(l.Ctx, kadm.Offsets{"t": {0: {Topic: "t", At: 40}}})
		l.Must(err)
		l.write(3)
		l.Eventually("an empty bucket", func() bool { return len(l.objects(".log")) == 0 })
		l.Must(l.Controls.StartNode(l.Ctx, follower))
		l.Eventually("the ISR", func() bool { return len(l.Partition().ISR) == 3 })
		l.Must(l.Controls.MoveLeader(l.Ctx, "t", 0, follower))
		l.wantValues(40)
	})
}

// Only the leader reports a partition's remote size, so a sum over the brokers is right (KAFKA-21124).
func TestTiered_AFormerLeaderReportsNoRemoteSize(t *testing.T) {
	const series = `sluice_tiered_remote_bytes{partition="0",topic="t"}`
	inTierLab(t, 3, nil, "", func(l *tierLab) {
		l.Must(l.Controls.MoveLeader(l.Ctx, "t", 0, 1)) // the node whose metrics the lab reads
		l.write(30)
		l.awaitOffloaded()
		l.Eventually("the leader's size", func() bool { return l.metric(series) > 0 })
		l.Must(l.Controls.MoveLeader(l.Ctx, "t", 0, 2))
		l.Eventually("the end of the series", func() bool { return l.metric(series) < 0 })
	})
}

func TestClear_TieredTopic(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		l.write(30)
		l.awaitOffloaded()
		l.Clear()
		l.Must(kerr.ErrorForCode(l.fetch(3).ErrorCode))
		l.write(30)
		l.awaitOffloaded()
		l.wantValues(30)
		l.Eventually("the records after the cleared ones", func() bool {
			first, _, err := record.Split(l.fetch(3).RecordBatches)
			return err == nil && first.BaseOffset() == 30
		})
	})
}

func TestBalancer_MovesTieredPartitions(t *testing.T) {
	adjust := func(c *broker.Config) { c.Overrides["sluice.balance.interval.ms"] = "1000" }
	inTierLab(t, 3, adjust, "", func(l *tierLab) {
		l.write(60)
		l.Must(l.adm.AlterPartitionAssignments(l.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {1}}}))
		l.CreateAssigned("pinned", [][]int32{{1}, {1}})
		l.awaitOffloaded()
		l.Set(kmsg.ConfigResourceTypeBroker, "", "sluice.balance.excluded.topics", "pinned")
		l.Set(kmsg.ConfigResourceTypeBroker, "", "sluice.balance.enable", "true")
		l.Eventually("the partition has moved", func() bool { return !slices.Contains(l.Partition().Replicas, 1) })
		l.write(30)
		l.wantValues(0)
	})
}
