package messageset

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"sluice/protocol/compress"
	"sluice/protocol/record"
)

// An Encoder converts one partition's record batches to a message set for a consumer. It drops
// record headers and control batches. A batch that does not fit is split between records.
type Encoder struct {
	Format Format
	// Next is the first offset to convert. It advances past everything converted or dropped.
	Next int64
	// MaxBytes limits the size of the set, except for the first message if AtLeastOne is set.
	MaxBytes   int
	AtLeastOne bool

	set  []byte
	full bool
}

// Bytes returns the message set. It is valid even after an error.
func (e *Encoder) Bytes() []byte { return e.set }

// AddFrom converts the batches in a range of a log until the set is full. It holds one batch in
// memory at a time and ignores a trailing partial batch. A batch that cannot be converted returns a
// *record.Invalid; other errors are the reader's.
func (e *Encoder) AddFrom(log io.Reader, length int64) error {
	var buffer []byte
	for !e.full && length >= record.HeaderBytes {
		buffer = slices.Grow(buffer[:0], record.HeaderBytes)[:record.HeaderBytes]
		if _, err := io.ReadFull(log, buffer); err != nil {
			return fmt.Errorf("reading batch header: %w", err)
		}
		size := max(record.SizeOf(buffer), record.HeaderBytes) // Split rejects a smaller size
		if size > length {
			break
		}
		length -= size
		buffer = slices.Grow(buffer, int(size)-len(buffer))[:size]
		if _, err := io.ReadFull(log, buffer[record.HeaderBytes:]); err != nil {
			return fmt.Errorf("reading batch: %w", err)
		}
		// The messages get new checksums, so the consumer could not detect a damaged batch.
		batch, _, err := record.Split(buffer)
		if err != nil || !batch.ValidCRC() {
			return invalid(record.KindCorrupt, "corrupt batch at offset %d", e.Next)
		}
		if err := e.addBatch(batch); err != nil {
			return err
		}
		if !e.full {
			e.Next = max(e.Next, batch.NextOffset())
		}
	}
	return nil
}

func (e *Encoder) addBatch(batch record.Batch) error {
	if batch.IsControl() {
		return nil
	}
	if batch.Codec() == compress.Zstd {
		return invalid(record.KindUnsupportedCompression, "zstd requires message format v2")
	}
	w := wrapper{outer: message{format: e.Format, codec: batch.Codec(), timestampType: batch.TimestampType()}}
	for r, err := range batch.Records(MaxDecompressedBytes) {
		m := message{Record: r, format: e.Format, timestampType: batch.TimestampType()}
		switch {
		case errors.Is(err, compress.ErrTooLarge):
			return errDecompressedTooLarge
		case err != nil:
			return invalid(record.KindCorrupt, "%v", err)
		case r.Offset < e.Next:
			continue
		case batch.Codec() == compress.None:
			e.add(&m)
		default:
			// pykafka counts the offsets of format v1 back from the wrapper's, so a gap would shift them.
			afterGap := e.Format == V1 && m.Offset != w.outer.Offset+1
			if afterGap || len(w.inner)+m.size() > e.MaxBytes {
				if err := e.flush(&w); err != nil {
					return err
				}
			}
			w.add(m)
		}
		if e.full {
			return nil
		}
	}
	return e.flush(&w)
}

// add appends an outer message, or marks the set as full.
func (e *Encoder) add(m *message) {
	if len(e.set)+m.size() > e.MaxBytes && (len(e.set) > 0 || !e.AtLeastOne) {
		e.full = true
		return
	}
	e.set, e.Next = m.appendTo(e.set), m.Offset+1
}

// flush adds the wrapper, unless it is empty, and resets it.
func (e *Encoder) flush(w *wrapper) error {
	if len(w.inner) == 0 {
		return nil
	}
	value, err := compress.Compress(w.outer.Value[:0], w.outer.codec, compress.DefaultLevel, w.inner)
	if err != nil {
		return invalid(record.KindUnreadable, "compressing message: %v", err)
	}
	if w.outer.codec == compress.Lz4 && e.Format == V0 {
		compress.SetLegacyLz4HeaderChecksum(value)
	}
	w.outer.Value, w.inner = value, w.inner[:0]
	e.add(&w.outer)
	return nil
}

// wrapper is a compressed message under construction.
type wrapper struct {
	outer      message
	inner      []byte
	baseOffset int64
}

func (w *wrapper) add(m message) {
	if len(w.inner) == 0 {
		w.baseOffset, w.outer.TimestampMs = m.Offset, m.TimestampMs
	}
	w.outer.Offset, w.outer.TimestampMs = m.Offset, max(w.outer.TimestampMs, m.TimestampMs)
	if m.format == V1 {
		m.Offset -= w.baseOffset
	}
	w.inner = m.appendTo(w.inner)
}
