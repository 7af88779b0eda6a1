package tests

// An unclean election replaces uploaded records, and the log then deletes their offsets.

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
)

// A replacedTail is a cluster of three whose partition t-0 has only offset 0, on one broker. The bucket has
// that record, "kept", in one segment with three that the partition has lost.
type replacedTail struct {
	*restoreWorld
	holder int32
}

// replaceTail returns a replacedTail that uploads nothing by itself. between runs before the lost records
// are written, while the partition has both replicas.
func (s *site) replaceTail(between func(*restoreWorld)) *replacedTail {
	w := s.start(machine{dir: s.TempDir(), settings: map[string]string{"sluice.tiered.delete.grace.ms": "120000"}})
	w.CreateAssigned("t", [][]int32{{1, 2}}, "remote.storage.enable=true", "retention.ms=-1", "min.insync.replicas=1")
	r := &replacedTail{w, 2}
	w.produce("t", 0, "kept")
	between(w)
	w.Must(w.Controls.StopNode(w.Context(), 2))
	w.produce("t", 0, "lost", "lost", "lost")
	r.upload()
	w.Must(w.Controls.StopNode(w.Context(), 1))
	w.Must(w.Controls.StartNode(w.Context(), 2))
	w.electUnclean("t")
	w.Must(w.Controls.StartNode(w.Context(), 1))
	r.moveTo(2)
	return r
}

func (r *replacedTail) upload() {
	r.configure("t", "sluice.remote.upload.max.age.ms", new("1000"))
	r.settle()
	r.configure("t", "sluice.remote.upload.max.age.ms", new("-1"))
}

// moveTo leaves the partition on one broker. If that had no replica, it learns nothing of deleted records.
func (r *replacedTail) moveTo(broker int32) {
	r.Must(r.Admin.AlterPartitionAssignments(r.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: {broker}}}))
	r.Eventually("the move", func() bool {
		topics, err := r.Admin.ListTopics(r.Context(), "t")
		return err == nil && slices.Equal(topics["t"].Partitions[0].Replicas, []int32{broker})
	})
	r.Converge()
	r.holder = broker
}

// afterDeletion has what can happen to the replica once it has deleted the records.
var afterDeletion = map[string]func(*replacedTail){
	"at once":   func(*replacedTail) {},
	"restarted": func(r *replacedTail) { r.Restart(r.holder) },
	"rebuilt": func(r *replacedTail) {
		r.sleep(40 * time.Second) // the leader reviews the partition
		r.moveTo(3)
	},
}

func TestReplacedRecords_StayOutOfAnUndonePurge(t *testing.T) {
	tests := map[string]struct {
		uploaded, local []string
		want            string
	}{
		"no new record is uploaded":   {nil, []string{"x", "x", "x", "x"}, "0=kept"},
		"some new record is uploaded": {[]string{"new"}, []string{"x", "x", "x"}, "0=kept 1=new"},
		"the log ends before them":    {[]string{"new"}, nil, "0=kept 1=new"},
	}
	for i, name := range slices.Sorted(maps.Keys(tests)) {
		test := tests[name]
		for _, when := range brokertest.Sample(i, slices.Sorted(maps.Keys(afterDeletion))...) {
			happen := afterDeletion[when]
			t.Run(name+"/"+when, func(t *testing.T) {
				atSite(t, 3, func(s *site) {
					r := s.replaceTail(func(*restoreWorld) {})
					if test.uploaded != nil {
						r.produce("t", 0, test.uploaded...)
						r.upload()
					}
					r.produce("t", 0, test.local...)
					end := 1 + len(test.uploaded) + len(test.local)
					r.purgeBefore(int64(end))
					happen(r)

					r.Equal(r.restore("t").Failures, "[]")
					r.produce("t", 0, "next")
					want := fmt.Sprintf("[%s %d=next]", test.want, end)
					r.Equal(r.committed("t", 0), want)

					r.upload()
					id := r.Nodes[0].ClusterID()
					r.halt()
					w := s.start(successorOf(id))
					w.Equal(w.restore().Damage, "[]")
					w.Equal(w.committed("t", 0), want)
				})
			})
		}
	}
}

// The producer state at the end of the segment shows the transaction as committed, by a replaced marker.
func TestReplacedRecords_DecideNoTransaction(t *testing.T) {
	atSite(t, 3, func(s *site) {
		r := s.replaceTail(func(w *restoreWorld) {
			producer := w.client(kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
			defer producer.Close()
			w.Must(producer.BeginTransaction())
			w.Must(producer.ProduceSync(w.Context(), kgo.StringRecord("undecided")).FirstErr())
			w.Must(w.Controls.StopNode(w.Context(), 2))
			w.Must(producer.EndTransaction(w.Context(), kgo.TryCommit))
		})
		producer := r.client(kgo.TransactionalID("x"), kgo.DefaultProduceTopic("t"))
		r.Must(producer.BeginTransaction())
		r.Must(producer.ProduceSync(r.Context(), kgo.StringRecord("aborted")).FirstErr())
		r.Must(producer.EndTransaction(r.Context(), kgo.TryAbort))
		r.produce("t", 0, "x", "x", "x")
		end := r.offset("t", (*kadm.Client).ListEndOffsets)
		r.purgeBefore(end)
		r.Equal(r.restore("t").Failures, "[]")
		r.produce("t", 0, "next")
		r.Equal(r.committed("t", 0), fmt.Sprintf("[0=kept %d=next]", end))
	})
}

func TestReplacedRecords_ExpireFromAnEmptyLog(t *testing.T) {
	for when, happen := range afterDeletion {
		t.Run(when, func(t *testing.T) {
			atSite(t, 3, func(s *site) {
				r := s.replaceTail(func(*restoreWorld) {})
				r.produce("t", 0, "new")
				r.upload()
				r.configure("t", "retention.ms", new("1000"))
				r.Eventually("the expiry", func() bool { return r.logStart() == 2 })
				happen(r)
				r.sleep(3 * time.Minute)
				r.Equal(r.objects("t-*/0/*.log"), "[]")
			})
		})
	}
}
