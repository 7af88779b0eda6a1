package dump

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"

	"sluice/protocol/compress"
	"sluice/protocol/record"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// log prints the batches of a segment.
func (p *printer) log() error { return p.batches(decoderFor(p.topic())) }

// metadataSnapshot prints a snapshot of the cluster's metadata, which is a log of its own.
func (p *printer) metadataSnapshot() error { return p.batches(decoderFor(logdir.MetadataTopic)) }

func (p *printer) batches(decode decoder) error {
	next, known := p.baseOffset() // the lowest valid next offset
	if !known {
		next = math.MinInt64
	}
	_, _, err := p.eachBatch(new([]byte), func(b record.Batch, position int64) {
		p.batch(b, position)
		if first := b.BaseOffset(); first < next {
			p.damageAt(position, "the batch begins at offset %d, expected at least %d", first, next)
		}
		next = b.NextOffset()
		if p.o.Records {
			p.records(b, position, decode)
		}
	})
	return err
}

// eachBatch reads the file's batches into buffer one by one, as far as they are readable. It returns
// the position at which they end, and the size of the file.
func (p *printer) eachBatch(buffer *[]byte, visit func(b record.Batch, position int64)) (position, size int64, err error) {
	f, err := p.fs.Open(p.path)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err = f.Size()
	for err == nil && position < size {
		var ok bool
		*buffer, ok, err = p.readBatch(f, *buffer, position, size)
		if !ok {
			break
		}
		visit(*buffer, position)
		position += int64(len(*buffer))
	}
	return position, size, err
}

// readBatch reads the batch at position. ok is false at the end of the readable data; any fault
// there has been reported.
func (p *printer) readBatch(f vfs.File, buffer []byte, position, size int64) (_ []byte, ok bool, err error) {
	rest := size - position
	header := grow(buffer, min(rest, record.HeaderBytes))
	if err := readFull(f, header, position); err != nil {
		return nil, false, err
	}
	if zero, err := onlyZeros(f, header, position, size); err != nil || zero {
		if zero {
			p.printf("zeros position=%d size=%d", position, rest) // as log.preallocate leaves them
		}
		return nil, false, err
	}
	if rest < record.HeaderBytes {
		p.damageAt(position, "%d bytes are left, a batch has at least %d", rest, record.HeaderBytes)
		return nil, false, nil
	}
	bytes := record.SizeOf(header)
	if bytes > rest {
		p.damageAt(position, "a batch of %d bytes is truncated after %d", bytes, rest)
		return nil, false, nil
	}
	whole := header
	if bytes > record.HeaderBytes {
		whole = grow(header, bytes)
		if err := readFull(f, whole[record.HeaderBytes:], position+record.HeaderBytes); err != nil {
			return nil, false, err
		}
	}
	b, _, err := record.Split(whole)
	if corrupt := (*record.Corrupt)(nil); errors.As(err, &corrupt) {
		p.damageAt(position+int64(corrupt.Position), "%s", corrupt.Reason)
		return nil, false, nil
	}
	return b, err == nil, err
}

// grow resizes b to n bytes, keeping its contents.
func grow(b []byte, n int64) []byte {
	if n <= int64(cap(b)) {
		return b[:n]
	}
	grown := make([]byte, n)
	copy(grown, b)
	return grown
}

// readFull fills b. EOF means that the file was truncated concurrently.
func readFull(f vfs.File, b []byte, position int64) error {
	n, err := f.ReadAt(b, position)
	if n == len(b) {
		return nil
	}
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("%s was truncated below %d bytes while being read", f.Name(), position+int64(len(b)))
	}
	return err
}

// onlyZeros reports whether the file is all zeros from position on. header holds the first of those
// bytes.
func onlyZeros(f vfs.File, header []byte, position, size int64) (bool, error) {
	isZero := func(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }
	if !isZero(header) {
		return false, nil
	}
	var chunk [64 << 10]byte
	for position < size {
		part := chunk[:min(size-position, int64(len(chunk)))]
		if err := readFull(f, part, position); err != nil || !isZero(part) {
			return false, err
		}
		position += int64(len(part))
	}
	return true, nil
}

// batch prints the header of a batch.
func (p *printer) batch(b record.Batch, position int64) {
	fmt.Fprintf(p, "batch baseOffset=%d lastOffset=%d count=%d position=%d size=%d leaderEpoch=%d codec=%s",
		b.BaseOffset(), b.LastOffset(), b.Count(), position, len(b), b.LeaderEpoch(), b.Codec())
	first := "baseTimestamp"
	if b.HasDeleteHorizon() {
		first = "deleteHorizon"
	}
	fmt.Fprintf(p, " %s=%s maxTimestamp=%s timestampType=%s", first, timestamp(b.BaseTimestamp()), timestamp(b.MaxTimestamp()), b.TimestampType())
	if b.HasProducerID() {
		fmt.Fprintf(p, " producerId=%d producerEpoch=%d", b.ProducerID(), b.ProducerEpoch())
	}
	if b.BaseSequence() != record.NoSequence {
		fmt.Fprintf(p, " baseSequence=%d lastSequence=%d", b.BaseSequence(), b.LastSequence())
	}
	if b.IsTransactional() {
		fmt.Fprint(p, " transactional")
	}
	if b.IsControl() {
		fmt.Fprint(p, " control")
	}
	p.printf(" crc=0x%08x", b.CRC())
	if !b.ValidCRC() {
		p.damageAt(position, "batch checksum mismatch")
	}
}

// records prints what is in a batch.
func (p *printer) records(b record.Batch, position int64, decode decoder) {
	if b.IsControl() {
		decode = controlRecord
	}
	for r, err := range b.Records(p.maxDecompressedBytes()) {
		if corrupt := (*record.Corrupt)(nil); errors.As(err, &corrupt) {
			if b.Codec() == compress.None {
				p.damageAt(position+int64(corrupt.Position), "%s", corrupt.Reason)
			} else {
				p.damageAt(position, "byte %d of the decompressed records: %s", corrupt.Position-record.HeaderBytes, corrupt.Reason)
			}
			return
		}
		if err != nil {
			p.damageAt(position, "%v", err)
			return
		}
		text, err := decode(p, r)
		p.printf("  record offset=%d timestamp=%s %s", r.Offset, timestamp(r.TimestampMs), text)
		if err != nil {
			p.damageAt(position, "record at offset %d: %v", r.Offset, err)
		}
	}
}
