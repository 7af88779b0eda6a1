package afterloss

import (
	"math"
	"testing"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// logOf has the producer's batches at offsets 6 and 10, with the sequences 2 and 3, and another's at 4 and 8.
func logOf(t *testing.T, logStart int64) func(int64) record.Batch {
	return func(offset int64) record.Batch {
		if offset < logStart {
			return nil
		}
		o := record.Unattributed()
		o.BaseOffset = offset + offset%2
		if sequence, isOwn := map[int64]int32{6: 2, 10: 3}[o.BaseOffset]; isOwn {
			o.ProducerID = producerID
			o.ProducerEpoch = 5
			o.BaseSequence = sequence
		}
		b, err := record.NewBuilder(o).Add(record.Record{}).Build()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
}

func TestJudge(t *testing.T) {
	topicID := uuid.UUID{1}
	here, elsewhere := losswire.Partitions{"t": {0, 1}}, losswire.Partitions{"t": {1}}
	// The producer has epoch 5. Its transaction began at offset 10, and leader epoch 2 ends at offset 20.
	open := func(change ...func(*entry)) *entry {
		e := &entry{
			Name: topicpartition.Of("t", 0), topicID: topicID, leaderEpoch: 3,
			ProducerID: producerID, ProducerEpoch: 5, LastSequence: 3, CurrentTxnFirstOffset: 10, verifies: true,
			epochEnd: func(record.LeaderEpoch) int64 { return 20 },
			headerAt: logOf(t, 0),
		}
		for _, f := range change {
			f(e)
		}
		return e
	}
	closed := func(e *entry) { e.CurrentTxnFirstOffset = -1 }
	markerAt := func(commit bool, offset int64) losswire.End {
		return losswire.End{Commit: commit, Markers: []losswire.Position{{Topic: topicID, LeaderEpoch: 2, Offset: offset}}}
	}
	ended := func(ends ...losswire.End) []losswire.End { return ends }
	committing := func(partition int32, offset int64, sequence int32) *losswire.Producer {
		starts := []losswire.Position{{Topic: topicID, Partition: partition, LeaderEpoch: 2, Offset: offset, Sequence: sequence}}
		return &losswire.Producer{Epoch: 5, Ending: here, Restored: true, Starts: starts}
	}
	startsAt := func(offset int64) func(*entry) { return func(e *entry) { e.headerAt = logOf(t, offset) } }
	epochEndsAt := func(offset int64) func(*entry) {
		return func(e *entry) { e.epochEnd = func(record.LeaderEpoch) int64 { return offset } }
	}
	const none = record.NoSequence
	unproven := verdict{action: askAgain, unproven: true}
	var stays verdict
	later := verdict{action: askAgain}
	abort, commit := verdict{action: writeMarker, epoch: 5}, verdict{action: writeMarker, commit: true, epoch: 5}
	fence := verdict{action: writeMarker, epoch: 6}

	type P = losswire.Producer
	for name, test := range map[string]struct {
		entry       *entry
		coordinator *P
		want        verdict
	}{
		"a live transaction":                {open(), &P{Epoch: 5, Ongoing: here, Unsure: true}, stays},
		"one whose markers are on the way":  {open(), &P{Epoch: 6, Ending: here}, later},
		"the same before version 2":         {open(), &P{Epoch: 5, Ending: here}, later},
		"an idle producer":                  {open(closed), &P{Epoch: 9, Unsure: true}, stays},
		"an expired transactional id":       {open(closed), nil, stays},
		"no coordinator has the producer":   {open(), nil, abort},
		"a later epoch is ongoing here":     {open(), &P{Epoch: 6, Ongoing: here, Unsure: true}, abort},
		"a much later epoch is ending here": {open(), &P{Epoch: 7, Ending: here}, abort},
		"another transaction is ending":     {open(), &P{Epoch: 6, Ending: elsewhere}, abort},
		"a restored topic":                  {open(), &P{Epoch: 5, Ongoing: elsewhere}, abort},
		"the coordinator may have lost it":  {open(), &P{Epoch: 5, Ongoing: elsewhere, Unsure: true}, fence},
		"the same in the highest epoch": {
			open(func(e *entry) { e.ProducerEpoch = math.MaxInt16 }), &P{Epoch: math.MaxInt16, Unsure: true}, verdict{action: writeMarker, epoch: math.MaxInt16},
		},
		"the coordinator is behind, and busy": {open(closed), &P{Epoch: 4, Ending: elsewhere}, later},
		"it is only busy":                     {open(closed), &P{Epoch: 5, Ending: elsewhere}, stays},

		"version 2 has committed it":        {open(), &P{Epoch: 7, Ended: ended(losswire.End{Commit: true, Epoch: 5, Partitions: here})}, verdict{action: writeMarker, commit: true, epoch: 6}},
		"version 2 has committed a later":   {open(), &P{Epoch: 7, Ended: ended(losswire.End{Commit: true, Epoch: 6, Partitions: here})}, abort},
		"version 2 has committed elsewhere": {open(), &P{Epoch: 6, Ended: ended(losswire.End{Commit: true, Epoch: 5, Partitions: elsewhere})}, abort},

		"only the commit marker is lost":        {open(), &P{Epoch: 5, Unsure: true, Ended: ended(markerAt(true, 20))}, commit},
		"more than the commit marker is lost":   {open(), &P{Epoch: 5, Unsure: true, Ended: ended(markerAt(true, 21))}, abort},
		"an abort, and then a commit are lost":  {open(), &P{Epoch: 5, Ended: ended(markerAt(true, 25), markerAt(false, 20))}, abort},
		"a commit, and then an abort are lost":  {open(), &P{Epoch: 5, Ended: ended(markerAt(false, 25), markerAt(true, 20))}, commit},
		"the next transaction has begun":        {open(), &P{Epoch: 5, Ongoing: here, Ended: ended(markerAt(false, 20))}, abort},
		"a live one after the marker":           {open(), &P{Epoch: 5, Ongoing: here, Ended: ended(markerAt(false, 10))}, stays},
		"a live one in the lost marker's place": {open(func(e *entry) { e.CurrentTxnFirstOffset = 20 }), &P{Epoch: 5, Ongoing: here, Ended: ended(markerAt(false, 25))}, stays},
		"a live one in a recreated topic":       {open(func(e *entry) { e.topicID = uuid.UUID{2} }), &P{Epoch: 5, Ongoing: here, Ended: ended(markerAt(false, 20))}, stays},
		"a live one in another partition":       {open(func(e *entry) { e.Partition = 1 }), &P{Epoch: 5, Ongoing: here, Ended: ended(markerAt(false, 20))}, stays},

		"one that has ended without this partition": {open(), &P{Epoch: 5, Ongoing: here, Reopened: elsewhere}, fence},
		"the same while the next one commits":       {open(), &P{Epoch: 5, Ending: here, Reopened: losswire.Partitions{}}, fence},
		"the same in an earlier epoch":              {open(), &P{Epoch: 6, Ongoing: here, Reopened: elsewhere}, abort},
		"a live one since the coordinator's load":   {open(), &P{Epoch: 5, Ongoing: here, Reopened: here}, stays},
		"a live one that no leader has verified":    {open(func(e *entry) { e.verifies = false }), &P{Epoch: 5, Ongoing: here, Reopened: elsewhere}, stays},

		"a commit of the open transaction":        {open(), committing(0, 7, 3), later},
		"a commit of the one before it":           {open(), committing(0, 6, 2), fence},
		"the same after DeleteRecords":            {open(startsAt(10)), committing(0, 6, 2), fence},
		"the open transaction is deleted too":     {open(startsAt(11)), committing(0, 6, 2), unproven},
		"a commit without a start here":           {open(), committing(1, 6, 2), unproven},
		"a commit of the open offsets":            {open(), committing(0, 7, none), later},
		"the same with no batch before them":      {open(startsAt(10)), committing(0, 10, none), later},
		"a commit of the offsets before them":     {open(), committing(0, 4, none), fence},
		"the same with a start that was replaced": {open(epochEndsAt(6)), committing(0, 4, none), later},
		"the same with a start that is gone":      {open(startsAt(7)), committing(0, 4, none), unproven},

		"an epoch that is issued twice":   {open(), &P{Epoch: 5, Ongoing: here, Verified: elsewhere}, fence},
		"the same after its marker":       {open(closed), &P{Epoch: 5, Verified: losswire.Partitions{}}, fence},
		"the same without its batches":    {open(closed, func(e *entry) { e.LastSequence = record.NoSequence }), &P{Epoch: 5, Verified: elsewhere}, stays},
		"a verified partition":            {open(), &P{Epoch: 5, Ongoing: here, Verified: here}, stays},
		"the epoch before the new one":    {open(closed), &P{Epoch: 6, Verified: elsewhere}, stays},
		"a cluster that verifies nothing": {open(func(e *entry) { e.verifies = false }), &P{Epoch: 5, Ongoing: here, Verified: elsewhere}, stays},
	} {
		t.Run(name, func(t *testing.T) {
			if got := judge(test.entry, test.coordinator); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}
