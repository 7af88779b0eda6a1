package record

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/klauspost/compress/zstd"

	"sluice/protocol/compress"
)

func batchOfZeros(t *testing.T, codec compress.Codec, size int) Batch {
	t.Helper()
	o := Unattributed()
	o.Codec = codec
	return smallBatch(t, o, Record{TimestampMs: oracleNowMs, Key: []byte("a"), Value: make([]byte, size)}, Record{TimestampMs: oracleNowMs, Key: []byte("b")})
}

// withLargeWindow returns such a batch as a streaming encoder writes it at the highest levels of zstd.
func withLargeWindow(t *testing.T, size int) Batch {
	t.Helper()
	b := batchOfZeros(t, compress.None, size)
	packed := bytes.NewBuffer(bytes.Clone(b[:HeaderBytes]))
	encoder, err := zstd.NewWriter(packed, zstd.WithWindowSize(16<<20), zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := encoder.Write(b.payload()); err != nil || encoder.Close() != nil {
		t.Fatal("cannot compress", err)
	}
	b = packed.Bytes()
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-prefixBytes))
	binary.BigEndian.PutUint16(b[attributesAt:], uint16(compress.Zstd))
	b.stampCRC()
	return b
}

func TestValidate_RefusesOnlyWhatTheNodeCouldNotHoldWhole(t *testing.T) {
	const size = 5 << 20
	streamed, whole := batchOfZeros(t, compress.Zstd, size), withLargeWindow(t, size)
	compacted, recompressed := usual, usual
	compacted.Compacted = true
	recompressed.Compression = TargetCompression{Recompress: true, Codec: compress.Lz4}
	for name, test := range map[string]struct {
		batch   Batch
		rules   Rules
		refused bool
	}{
		"streamed": {streamed, usual, false}, "large window": {whole, usual, true},
		"compacted": {streamed, compacted, true}, "recompressed": {streamed, recompressed, true},
	} {
		for limit, refused := range map[int]bool{0: false, size - 1: test.refused, 2 * size: false} {
			test.rules.MaxWholeBytes = limit
			if _, err := Validate(bytes.Clone(test.batch), test.rules); (err != nil) != refused {
				t.Errorf("%s, limit %d: %v", name, limit, err)
			}
		}
	}
}
