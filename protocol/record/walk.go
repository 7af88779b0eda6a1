package record

import (
	"fmt"

	"sluice/protocol/compress"
)

// walk holds the state of validating a batch's records.
type walk struct {
	batch Batch
	rules Rules

	// Set by prepare, so that the common case of a record is a few comparisons.
	baseTimestamp int64
	checkTime     bool // records with a timestamp must lie within the limits
	appendTime    bool // the producer claims log-append time
	maxRecord     int  // limit for one record that was compressed; 0 = none

	index        int32 // of the current record
	maxTimestamp int64 // NoTimestamp if there is none
	impossible   bool  // some timestamp is below NoTimestamp, which Kafka can keep but not write
	disordered   bool  // offset deltas are not consecutive
	maxAt        int32 // index of the first record with maxTimestamp

	errors  []RecordError
	count   int    // invalid records, including those beyond maxRecordErrors
	badTime bool   // some record has an invalid timestamp
	config  string // the topic config that refuses the first invalid record, if any does
}

func (w *walk) prepare() {
	w.baseTimestamp = w.batch.BaseTimestamp()
	w.checkTime = w.rules.TimestampType == CreateTime
	w.appendTime = w.batch.TimestampType() == LogAppendTime
	if w.batch.Codec() != compress.None {
		w.maxRecord = w.rules.MaxRecordBytes
	}
}

// plain walks over records that are not compressed. It does not allocate unless a record is bad.
func (w *walk) plain(payload []byte) *Invalid {
	at := 0
	for range w.batch.Count() {
		next, timestampDelta, offsetDelta, hasKey, ok := scanFast(payload, at)
		if !ok || w.maxRecord > 0 && next-at > w.maxRecord {
			s, fault := scan(payload, at)
			if fault != "" {
				return w.malformed(fault)
			}
			if w.maxRecord > 0 && s.length > w.maxRecord {
				return w.recordTooLarge(s.length)
			}
			next, timestampDelta, offsetDelta, hasKey = s.next, s.timestampDelta, s.offsetDelta, s.hasKey
		}
		w.record(timestampDelta, offsetDelta, hasKey)
		at = next
	}
	if at != len(payload) {
		return w.malformed(faultRemaining)
	}
	return nil
}

// record checks one record and moves on to the next.
func (w *walk) record(timestampDelta int64, offsetDelta int32, hasKey bool) {
	timestamp := w.baseTimestamp + timestampDelta
	if w.appendTime {
		timestamp = w.batch.MaxTimestamp()
	}
	switch {
	case w.rules.Compacted && !hasKey:
		w.bad(false, "cleanup.policy", "a compacted topic does not take a record without a key")
	case w.checkTime && timestamp != NoTimestamp:
		// The subtraction overflows as it does in Kafka.
		age := w.rules.NowMs - timestamp
		if age > w.rules.BeforeMaxMs || -age > w.rules.AfterMaxMs {
			w.badTimestamp(timestamp)
		}
	case w.appendTime:
		w.bad(true, "", "a producer may not claim log-append time")
	}
	w.disordered = w.disordered || offsetDelta != w.index
	w.impossible = w.impossible || timestamp < NoTimestamp
	if timestamp > w.maxTimestamp {
		w.maxTimestamp, w.maxAt = timestamp, w.index
	}
	w.index++
}

func (w *walk) badTimestamp(timestamp int64) {
	config := "message.timestamp.before.max.ms"
	if timestamp > w.rules.NowMs {
		config = "message.timestamp.after.max.ms"
	}
	if w.count < maxRecordErrors {
		w.bad(true, config, fmt.Sprintf("Timestamp %d of message with offset %d is out of range. The timestamp should be within [%d, %d]",
			timestamp, w.index, w.rules.NowMs-w.rules.BeforeMaxMs, w.rules.NowMs+w.rules.AfterMaxMs))
		return
	}
	w.bad(true, config, "")
}

// bad records an error for the current record.
func (w *walk) bad(timestamp bool, config, message string) {
	if w.count == 0 {
		w.config = config
	}
	w.count++
	w.badTime = w.badTime || timestamp
	if len(w.errors) < maxRecordErrors {
		w.errors = append(w.errors, RecordError{BatchIndex: w.index, Message: message})
	}
}

// verdict combines the per-record errors.
func (w *walk) verdict() *Invalid {
	if w.count == 0 {
		return nil
	}
	kind := KindInvalidRecord
	message := fmt.Sprintf("%d records are refused, the first because %s", w.count, w.errors[0].Message)
	if w.badTime {
		kind = KindInvalidTimestamp
		message = "One or more records have been rejected due to invalid timestamp"
	}
	return &Invalid{Kind: kind, Message: message, RecordErrors: w.errors, Config: w.config}
}

func (w *walk) malformed(fault string) *Invalid {
	return invalid(KindInvalidRecord, "record %d of %d is malformed: %s", w.index, w.batch.Count(), fault)
}

func (w *walk) recordTooLarge(size int) *Invalid {
	return invalid(KindInvalidRecord, "record %d of %d bytes exceeds the limit of %d (max.decompressed.message.bytes)", w.index, size, w.maxRecord).
		by("max.decompressed.message.bytes")
}
