package client

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/compress"
	"sluice/protocol/record"
)

// Fetched record batches are decoded in bounded memory. The console runs inside a broker, where a small
// compressed batch from any producer could otherwise expand to gigabytes.

// Limits on the compressed batches of one fetch, and so on the largest readable batch. An
// uncompressed batch is limited by the topic's max.message.bytes.
const (
	maxDecompressedBytes = 64 << 20
	// maxDecompressedElements counts records and headers: kgo allocates a struct for each, which is
	// twenty times the size of an empty one or more.
	maxDecompressedElements = 500_000
)

// DecodeBatches returns the records of one partition of a Fetch response, and the offset to fetch next. It
// stops before a batch that would exceed the limits, and fails only if that leaves nothing decoded.
func DecodeBatches(options kgo.ProcessFetchPartitionOpts, p *kmsg.FetchResponseTopicPartition) (records []*kgo.Record, next int64, err error) {
	decoded, next := kgo.ProcessFetchPartition(options, p, new(decompressor), nil)
	if next > options.Offset {
		restoreTimestamps(decoded.Records, p.RecordBatches)
		return decoded.Records, next, nil
	}
	// kgo's errors advise calling its own functions, so a part of a batch is left to the caller, and any
	// other error is unwrapped.
	_, _, err = record.Split(p.RecordBatches)
	if corrupt, ok := errors.AsType[*record.Corrupt](err); ok && corrupt.Incomplete {
		return nil, next, kerr.ErrorForCode(p.ErrorCode)
	}
	return nil, next, cmp.Or(errors.Unwrap(decoded.Err), decoded.Err)
}

// decompressor fails once the batches of a response exceed the limits. It serves one response.
type decompressor struct{ bytes, elements int } // decompressed so far

func (d *decompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if codec == kgo.CodecNone {
		return src, nil
	}
	records, err := compress.Decompress(nil, compress.Codec(codec), src, maxDecompressedBytes-d.bytes)
	if err != nil {
		return nil, err
	}
	d.bytes += len(records)
	d.elements += countElements(records)
	if d.elements > maxDecompressedElements {
		return nil, fmt.Errorf("the batch has more than %d records and headers", maxDecompressedElements)
	}
	return records, nil
}

// countElements returns the number of encoded records plus that of their headers, without
// allocating. It leaves malformed records for kgo to report.
func countElements(records []byte) (count int) {
	for all := (kbin.Reader{Src: records}); len(all.Src) > 0; {
		r := kbin.Reader{Src: all.VarintBytes()}
		r.Int8()        // attributes
		r.Varlong()     // timestamp delta
		r.Varint()      // offset delta
		r.VarintBytes() // key
		r.VarintBytes() // value
		headers := int(r.Varint())
		count += 1 + min(max(headers, 0), len(r.Src))
	}
	return count
}
