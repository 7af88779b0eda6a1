package api_test

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

func TestDeleteRecords_IsConfirmedOnlyOnceItIsOnDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := errorfs.Wrap(vfs.NewMem(), nil)
		w := newPartitionsWorld(t, disk, nil)
		defer w.stop()
		w.create("t", 1)
		c := w.dial()
		c.produce("t", newBatch(t, "a", "b"))
		purge := &kmsg.DeleteRecordsRequest{Version: 2, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
		}}
		disk.SetInject(func(op errorfs.Op, name string, _ int) error {
			if op.Mutates() && strings.Contains(name, checkpoint.LogStartOffsetFile) {
				return syscall.EMFILE
			}
			return nil
		})
		if code := ask[*kmsg.DeleteRecordsResponse](c, purge).Topics[0].Partitions[0].ErrorCode; code != kerr.KafkaStorageError.Code {
			t.Errorf("without the checkpoint: %v", kerr.ErrorForCode(code))
		}
		disk.SetInject(nil)
		if p := ask[*kmsg.DeleteRecordsResponse](c, purge).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.LowWatermark != 1 {
			t.Errorf("the retry: %+v", p)
		}
	})
}
