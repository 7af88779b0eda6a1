package replica

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"sluice/protocol/logrecord"
	"sluice/replication/partition"
	"sluice/storage/epoch"
	"sluice/storage/partlog"
	"sluice/storage/producer"
	"sluice/storage/vfs"
)

// quietStore is a Remote whose records have no producers, and leader epoch 0.
type quietStore struct{ Remote }

func (quietStore) Head(_ Tiered, at partition.TieredOffsets) (partlog.Head, error) {
	var producers producer.Table
	return partlog.Head{StartOffset: at.LogStartOffset, EndOffset: at.LastOffset + 1, Epochs: []epoch.Entry{{}}, Producers: producers.Append(nil)}, nil
}

// offloadedCopy returns a mirror's replica that has offloaded the offsets 2 to 5, and has local ones from 6 up to end.
func offloadedCopy(w *world, end int64) *Replica {
	config := w.config("t")
	config.Mirrored = true
	config.Log.Tiered = true
	w.configs["t"] = config
	w.apply(&logrecord.TopicRecord{Name: "t", TopicID: topicID(1)}, partitionRecord(topicID(1), 0, 2, int32(self)))
	r := w.get("t", 0)
	head, _ := quietStore{}.Head(Tiered{}, partition.TieredOffsets{LogStartOffset: 2, LastOffset: 5})
	if _, err := r.Restore(0, head); err != nil {
		w.t.Fatal(err)
	}
	for offset := int64(6); offset < end; offset++ {
		b := batch(w.t, "a")
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(0)
		if _, err := r.AppendFetched(partition.Fetched{FetchOffset: offset, Batches: b}, w.nowMs); err != nil {
			w.t.Fatal(err)
		}
	}
	return r
}

func TestRewind_OfATieredLog(t *testing.T) {
	for name, test := range map[string]struct {
		remote          Remote
		keep, seen, end int64
		wantErr         error
		want            string // the log start offset, the local one and the end, and whether records are kept aside
	}{
		"among local records":          {unreachableStore{}, 7, 8, 8, nil, "2 6 7 true"},
		"to the first local record":    {unreachableStore{}, 6, 8, 8, nil, "2 6 6 true"},
		"into the remote part":         {quietStore{}, 4, 8, 8, nil, "2 4 4 true"},
		"without local records":        {quietStore{}, 4, 6, 6, nil, "2 4 4 false"},
		"to the log's start":           {unreachableStore{}, 2, 8, 8, nil, "2 2 2 true"},
		"to its end":                   {unreachableStore{}, 8, 8, 8, nil, "2 6 8 false"},
		"among deleted records":        {quietStore{}, 1, 8, 8, ErrRewritten, "2 6 8 false"},
		"on a broker without a bucket": {nil, 4, 8, 8, ErrRewritten, "2 6 8 false"},
		"after it has grown":           {quietStore{}, 4, 7, 8, ErrGrown, "2 6 8 false"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, vfs.NewMem())
			r := offloadedCopy(w, test.end)
			AttachRemote(w.set, test.remote)
			err := r.Rewind(0, test.keep, test.seen)
			keptAside := strings.Contains(fmt.Sprint(w.dirNames("/d1")), "stray")
			got := fmt.Sprint(r.LogStartOffset(), r.log().LocalLogStartOffset(), r.LogEndOffset(), keptAside)
			if !errors.Is(err, test.wantErr) || got != test.want {
				t.Errorf("got %s and %v, want %s and %v", got, err, test.want, test.wantErr)
			}
		})
	}
}

func TestRewind_KeepsTheLogUntilItHasTheRemoteState(t *testing.T) {
	w := newWorld(t, vfs.NewMem())
	r := offloadedCopy(w, 8)
	AttachRemote(w.set, unreachableStore{})
	wantErr[*partition.RemoteFailure](t, r.Rewind(0, 4, 8))
	if end := r.LogEndOffset(); end != 8 {
		t.Errorf("the log ends at %d", end)
	}
}
