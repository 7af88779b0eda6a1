package replica

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

type silentController struct{}

func (silentController) AlterPartition(context.Context, *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error) {
	return nil, errors.ErrUnsupported
}

func TestBeforeLoss_HoldsBackALoneReplicaAcrossARestart(t *testing.T) {
	w, ready := newWorld(t, vfs.NewMem()), false
	w.assign = true
	w.beforeLoss = map[string]func() bool{"guarded": func() bool { return ready }}
	w.replay(&logrecord.FeatureLevelRecord{Name: metadata.FeatureMetadataVersion, FeatureLevel: metadata.LatestMetadataVersion})
	for i, topic := range []string{"guarded", "plain"} {
		w.apply(topicRecords(topic, topicID(byte(i+1)), 1)...)
		w.append(w.get(topic, 0), "lost")
	}
	// A power failure: only the high watermark shows that the records have existed.
	must(t, w.set.Close())
	for _, name := range []string{".kafka_cleanshutdown", checkpoint.RecoveryPointFile, "guarded-0/00000000000000000000.log", "plain-0/00000000000000000000.log"} {
		must(t, w.fs.RemoveAll("/d1/"+name))
	}
	const leading, withheld = true, false
	want := func(topic string, leads bool) {
		t.Helper()
		w.set.suspects.review()
		if got := w.get(topic, 0).Tiered().Leads(); got != leads {
			t.Errorf("%s: leads is %v", topic, got)
		}
	}
	w.start()
	want("plain", leading)
	want("guarded", withheld)
	w.restart()
	want("guarded", withheld)
	ready = true
	want("guarded", leading)
}
