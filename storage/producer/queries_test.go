package producer

import (
	"maps"
	"strings"
	"testing"

	"sluice/protocol/record"
)

// tableAfter returns a table on which the steps of TestTable_Scripts have run.
func tableAfter(t *testing.T, steps ...string) *Table {
	table := new(Table)
	for _, line := range steps {
		step(t, table, strings.Fields(line))
	}
	return table
}

func TestTable_LastRecords(t *testing.T) {
	table := tableAfter(t, "batch producer=1 count=3", "marker producer=2 epoch=4")
	want := map[record.ProducerID]LastRecord{1: {Offset: 2}, 2: {Offset: record.NoOffset, Epoch: 4}}
	if got := table.LastRecords(); !maps.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestTable_OpenAndFenced(t *testing.T) {
	table := tableAfter(t, "batch producer=1 epoch=2 txn", "batch producer=2 epoch=2")
	for _, test := range []struct {
		id           record.ProducerID
		epoch        record.ProducerEpoch
		open, fenced bool
	}{
		{id: 1, epoch: 1, open: false, fenced: true},
		{id: 1, epoch: 2, open: true, fenced: false},
		{id: 1, epoch: 3, open: false, fenced: false},
		{id: 2, epoch: 2, open: false, fenced: false},
		{id: 3, epoch: 0, open: false, fenced: false},
	} {
		open, fenced := table.HasOpenTransaction(test.id, test.epoch), table.Fenced(test.id, test.epoch) != nil
		if open != test.open || fenced != test.fenced {
			t.Errorf("%+v: open %v, fenced %v", test, open, fenced)
		}
	}
}

func TestContinues(t *testing.T) {
	batch := func(id record.ProducerID, epoch record.ProducerEpoch, sequence int32) record.Batch {
		b, err := record.NewBuilder(record.BuilderOptions{ProducerID: id, ProducerEpoch: epoch, BaseSequence: sequence}).Add(record.Record{}).Build()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for name, test := range map[string]struct {
		previous, next record.Batch
		want           bool
	}{
		"the next sequence": {previous: batch(1, 0, 4), next: batch(1, 0, 5), want: true},
		"no producers":      {previous: batch(-1, -1, -1), next: batch(-1, -1, -1), want: true},
		"a first producer":  {previous: batch(-1, -1, -1), next: batch(1, 0, 0), want: false},
		"another producer":  {previous: batch(1, 0, 4), next: batch(2, 0, 5), want: false},
		"another epoch":     {previous: batch(1, 0, 4), next: batch(1, 1, 5), want: false},
		"no epoch":          {previous: batch(1, -1, 4), next: batch(1, -1, 5), want: false},
		"the same sequence": {previous: batch(1, 0, 4), next: batch(1, 0, 4), want: false},
	} {
		if got := Continues(test.previous, test.next); got != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

// Compaction leaves the header of a producer's last batch, also of a marker.
func TestTable_Prepare_EmptiedMarker(t *testing.T) {
	o := record.BuilderOptions{ProducerID: 1, BaseSequence: record.NoSequence, Control: true, Transactional: true}
	b, err := record.NewBuilder(o).Add(record.ControlRecord(record.EndTxnMarker{}, 1)).Build()
	if err != nil {
		t.Fatal(err)
	}
	header := b[:record.HeaderBytes]
	clear(header[record.HeaderBytes-4:]) // the number of records
	if u, _, _, err := new(Table).Prepare(header, record.Replication, 0); err != nil || u != (Update{}) {
		t.Errorf("%+v, %v", u, err)
	}
}

// Readers pass their high watermarks in any order.
func TestTable_LastStableOffset_RemembersTheLargestHighWatermark(t *testing.T) {
	var table Table
	for _, highWatermark := range []int64{5, 3} {
		if got := table.LastStableOffset(highWatermark); got != highWatermark || table.highWatermark.Load() != 5 {
			t.Errorf("at %d: last stable offset %d, largest high watermark %d", highWatermark, got, table.highWatermark.Load())
		}
	}
}

func TestCheckVerified_ASnapshotHidesNoMarker(t *testing.T) {
	table := tableAfter(t, "batch producer=1 txn", "marker producer=1", "snapshot")
	if got := step(t, table, strings.Fields("batch producer=1 sequence=1 txn verified=1")); !strings.Contains(got, "InvalidTxnState") {
		t.Errorf("verified before the marker: %s", got)
	}
	if got := step(t, table, strings.Fields("batch producer=1 sequence=1 txn verified=2")); got != "at 2" {
		t.Errorf("verified after the marker: %s", got)
	}
}
