package records

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	"sluice/addon/console/scan"
	"sluice/client/transactions"
)

// The values of KafkaRecord.Transaction.
const (
	outcomeCommitted = "committed"
	outcomeAborted   = "aborted"
	outcomeOpen      = "open"
	outcomeUnknown   = "unknown"
)

// maxMarkerFetches limits the search for the marker of one transaction.
const maxMarkerFetches = 4

// setOutcomes looks up what became of the transactions of records. An outcome stays unknown if that
// fails or takes too long.
func setOutcomes(c *call.Call, t kmsg.MetadataResponseTopic, records []KafkaRecord) {
	ctx, cancel := context.WithTimeout(c, call.BrokerTimeout)
	defer cancel()
	byPartition := map[int32][]*KafkaRecord{}
	for i := range records {
		if r := &records[i]; r.Transaction != "" {
			byPartition[r.Partition] = append(byPartition[r.Partition], r)
		}
	}
	for _, own := range byPartition {
		slices.SortFunc(own, func(a, b *KafkaRecord) int { return int(a.Offset - b.Offset) })
		setUnstableOutcomes(c, ctx, t, setStableOutcomes(c, ctx, t, own))
	}
}

// setStableOutcomes decides the records below the last stable offset by whether a read_committed
// fetch returns them, and returns the others. The records are one partition's, in order.
func setStableOutcomes(c *call.Call, ctx context.Context, t kmsg.MetadataResponseTopic, records []*KafkaRecord) []*KafkaRecord {
	for len(records) > 0 {
		wanted := scan.Range{Partition: records[0].Partition, Start: records[0].Offset, End: records[len(records)-1].Offset + 1}
		fetched, next, err := Fetcher(c, t, committedRecords)(ctx, wanted)
		if err != nil || next <= wanted.Start {
			break
		}
		for ; len(records) > 0 && records[0].Offset < next; records = records[1:] {
			r := records[0]
			r.Transaction = outcomeAborted
			if slices.ContainsFunc(fetched, func(f *kgo.Record) bool { return f.Offset == r.Offset }) {
				r.Transaction = outcomeCommitted
			}
		}
	}
	return records
}

// setUnstableOutcomes decides records from the last stable offset on. Each is in its producer's open
// transaction, or in one that has ended behind another producer's.
func setUnstableOutcomes(c *call.Call, ctx context.Context, t kmsg.MetadataResponseTopic, records []*KafkaRecord) {
	if len(records) == 0 {
		return
	}
	partition := kadm.TopicsSet{}
	partition.Add(*t.Topic, records[0].Partition)
	producers, err := transactions.Producers(ctx, c.Client, partition, transactions.None)
	if err != nil {
		return
	}
	for _, r := range records {
		holds := func(p transactions.Producer) bool {
			return p.ID == r.producerID && p.StartOffset != transactions.None && p.StartOffset <= r.Offset
		}
		if slices.ContainsFunc(producers, holds) {
			r.Transaction = outcomeOpen
		} else {
			r.Transaction = findMarker(c, ctx, t, r)
		}
	}
}

// findMarker returns the outcome that the next marker of the record's producer states.
func findMarker(c *call.Call, ctx context.Context, t kmsg.MetadataResponseTopic, r *KafkaRecord) string {
	const markerKeyBytes = 4 // a version and a type
	start := r.Offset
	for range maxMarkerFetches {
		fetched, next, err := Fetcher(c, t, recordsAndMarkers)(ctx, scan.Range{Partition: r.Partition, Start: start, End: start + maxFetchOffsets})
		for _, f := range fetched {
			switch {
			case !f.Attrs.IsControl() || f.ProducerID != r.producerID || len(f.Key) < markerKeyBytes:
			case kmsg.ControlRecordKeyType(binary.BigEndian.Uint16(f.Key[2:])) == kmsg.ControlRecordKeyTypeCommit:
				return outcomeCommitted
			default:
				return outcomeAborted
			}
		}
		if err != nil || next <= start {
			break
		}
		start = next
	}
	return outcomeUnknown
}
