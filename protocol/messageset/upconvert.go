package messageset

import (
	"bytes"
	"errors"

	"sluice/protocol/compress"
	"sluice/protocol/record"
)

// ToBatch converts a producer's message set to one record batch with the same codec. The set is
// either uncompressed messages or a single wrapper. As in Kafka, its offsets and a trailing partial
// message are ignored.
//
// maxMessageBytes is the topic's max.message.bytes. The caller must still pass the batch to
// record.Validate. Invalid input returns a *record.Invalid.
func ToBatch(set []byte, maxMessageBytes int) (record.Batch, error) {
	if !Is(set) {
		return nil, invalid(record.KindInvalidRecord, "message set has no complete message")
	}
	if size := record.SizeOf(set); size > int64(maxMessageBytes) {
		return nil, invalid(record.KindTooLarge, "message of %d bytes exceeds max.message.bytes (%d)", size, maxMessageBytes)
	}
	first, rest, err := decode(set, Format(set[magicAt]))
	if err != nil {
		return nil, err
	}
	limit := maxMessageBytes
	if first.codec != compress.None {
		if hasEntry(rest) {
			return nil, errWrapperNotAlone
		}
		set, err = first.unwrap()
		if err != nil {
			return nil, err
		}
		limit = MaxDecompressedBytes + record.HeaderBytes
	}

	options := record.Unattributed()
	options.Codec, options.TimestampType = first.codec, first.timestampType
	builder := record.NewBuilder(options)
	for hasEntry(set) {
		var m message
		m, set, err = decode(set, first.format)
		if err != nil {
			return nil, err
		}
		if m.codec != compress.None {
			return nil, errWrapperNotAlone
		}
		if len(m.Key)+len(m.Value) > limit || builder.Add(m.Record).SizeBytes() > limit {
			return nil, invalid(record.KindTooLarge, "converted message set exceeds %d bytes", limit)
		}
	}
	if builder.Count() == 0 {
		return nil, invalid(record.KindInvalidRecord, "compressed message has no inner messages")
	}
	return builder.Build()
}

var errWrapperNotAlone = invalid(record.KindInvalidRecord, "a compressed message must be the only outer message of its set")

// unwrap returns the message set inside a wrapper.
func (m *message) unwrap() ([]byte, error) {
	value := m.Value
	switch {
	case m.codec == compress.Zstd:
		return nil, invalid(record.KindInvalidRecord, "zstd requires message format v2")
	case value == nil:
		return nil, invalid(record.KindInvalidRecord, "compressed message has a null value")
	case m.codec == compress.Lz4 && m.format == V0:
		value = bytes.Clone(value)
		compress.SetLz4HeaderChecksum(value) // v0 clients disagree about it, so Kafka ignores it
	}
	inner, err := compress.Decompress(nil, m.codec, value, MaxDecompressedBytes)
	switch {
	case errors.Is(err, compress.ErrTooLarge):
		return nil, errDecompressedTooLarge
	case err != nil:
		return nil, invalid(record.KindUnreadable, "decompressing message: %v", err)
	}
	return inner, nil
}

var errDecompressedTooLarge = invalid(record.KindTooLarge,
	"decompressed size exceeds %d bytes, the limit for message format conversion", MaxDecompressedBytes)
