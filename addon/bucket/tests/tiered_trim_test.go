package tests

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
)

const segmentList = "__remote_log_metadata"

// listed counts the records of the list of segments.
func (l *tierLab) listed() (n int64) {
	l.Helper()
	starts, err := l.adm.ListStartOffsets(l.Ctx, segmentList)
	l.Must(errors.Join(err, starts.Error()))
	ends, err := l.adm.ListEndOffsets(l.Ctx, segmentList)
	l.Must(errors.Join(err, ends.Error()))
	ends.Each(func(end kadm.ListedOffset) { n += end.Offset - starts[segmentList][end.Partition].Offset })
	return n
}

func (l *tierLab) deleteBefore(offset int64) {
	l.Helper()
	deleted, err := l.adm.DeleteRecords(l.Ctx, kadm.Offsets{"t": {0: {Topic: "t", At: offset}}})
	l.Must(errors.Join(err, deleted.Error()))
}

// The waits span the 30 s between trims, and the two minutes for which the catalog keeps the records
// of the last deleted segment.
func TestTiered_TheListOfSegmentsIsTrimmed(t *testing.T) {
	inTierLab(t, 3, onDisk(t), "", func(l *tierLab) {
		l.Ctx = l.Context() // The lab's own ends after three minutes.
		l.write(100)
		l.awaitOffloaded()
		uploaded := len(l.objects(".log"))
		l.deleteBefore(60)
		l.Pass(time.Minute)
		kept := len(l.objects(".log"))
		if n := l.listed(); kept == uploaded || n < int64(2*kept+4) {
			l.Fatalf("a minute after the deletion, %d records list %d of %d segments", n, kept, uploaded)
		}
		l.Pass(2 * time.Minute)
		l.Want("the records after the first trim", l.listed(), fmt.Sprint(2*uploaded))

		for node := range int32(3) {
			l.Must(errors.Join(l.Controls.StopNode(l.Ctx, node+1), l.Controls.StartNode(l.Ctx, node+1)))
		}
		l.idle() // for the elections
		l.wantValues(60)
		_, err := l.adm.DeleteTopic(l.Ctx, "t")
		l.Must(err)
		l.Pass(3 * time.Minute)
		l.Want("the records after the deletion of the topic", l.listed(), "0")

		l.Produce(l.Connect(kgo.ClientID("__remote_log_metadata_client")), &kgo.Record{Topic: segmentList, Value: []byte("a later format")})
		l.Pass(time.Minute)
		l.Want("the records that no broker can read", l.listed(), "1")
	})
}

// A snapshot holds a trimmed list, and the segments that it names outlive their deletion.
func TestTiered_ASnapshotOfATrimmedList(t *testing.T) {
	inTierLab(t, 1, nil, "", func(l *tierLab) {
		l.Ctx = l.Context()
		l.write(100)
		l.awaitOffloaded()
		uploaded := len(l.objects(".log"))
		l.deleteBefore(60)
		l.Pass(3 * time.Minute)
		l.Want("the records after the first trim", l.listed(), fmt.Sprint(2*uploaded))
		_, err := l.Controls.SaveSnapshot(l.Ctx, "trimmed")
		l.Must(err)

		l.write(30)
		l.awaitOffloaded()
		l.deleteBefore(130)
		l.Pass(3 * time.Minute)
		l.Must(l.Controls.RestoreSnapshot(l.Ctx, "trimmed"))
		l.written = 100
		l.cl = l.Connect()
		l.adm = kadm.NewClient(l.cl)
		l.wantValues(60)

		l.Must(l.Controls.DeleteSnapshot(l.Ctx, "trimmed"))
		l.deleteBefore(100)
		l.Pass(3 * time.Minute)
		l.Want("the records and objects at the end", []int{int(l.listed()), len(l.objects(""))}, "[0 0]")
	})
}

func TestTiered_TrimmingOnAFullDisk(t *testing.T) {
	small := func(c *broker.Config) { c.Overrides["sluice.ephemeral.max.bytes"] = "8388608" }
	inTierLab(t, 1, small, "", func(l *tierLab) {
		l.Ctx = l.Context()
		l.write(100)
		l.awaitOffloaded()
		uploaded := len(l.objects(".log"))
		l.deleteBefore(60)
		l.Pass(time.Minute)
		before := l.listed()

		_, err := l.adm.CreateTopic(l.Ctx, 1, 1, nil, "filler")
		l.Must(err)
		filler := l.Connect(kgo.RecordRetries(1), kgo.DisableIdempotentWrite())
		for err == nil {
			r := randomRecord(300_000)
			r.Topic = "filler"
			err = filler.ProduceSync(l.Ctx, r).FirstErr()
		}
		if !errors.Is(err, kerr.KafkaStorageError) || l.listed() != before || before == int64(2*uploaded) {
			l.Fatalf("the disk must fill before the trim: %d records, %v", l.listed(), err)
		}
		l.Pass(2 * time.Minute)
		l.Want("the records after the trim", l.listed(), fmt.Sprint(2*uploaded))
		l.Must(errors.Join(l.Controls.StopNode(l.Ctx, 1), l.Controls.StartNode(l.Ctx, 1)))
		l.wantValues(60)
	})
}
