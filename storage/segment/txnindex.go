package segment

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"sync/atomic"

	"sluice/protocol/record"
	"sluice/storage/vfs"
)

// AbortedTxn is a transaction index entry: a transaction whose abort marker is in the segment.
type AbortedTxn struct {
	ProducerID  record.ProducerID
	FirstOffset int64 // of its records
	LastOffset  int64 // of its marker, inclusive
	// LastStableOffset is the value just after the marker. Every aborted transaction with a record
	// below it is in this entry or an earlier one.
	LastStableOffset int64
}

// txnIndex lists the aborted transactions in marker order. A segment without any has no file. An
// entry is the version, 0 (2 bytes), then the producer id and the first, last and last stable
// offsets (8 bytes each).
type txnIndex struct {
	handle  handle
	entries atomic.Int64 // that are in the file

	// Owned by the writer.
	written  bool   // the file exists
	unsynced bool   // it has changed since it was synced
	sum      uint32 // CRC-32C of the entries
}

const (
	txnEntryBytes   = 34
	txnEntryVersion = 0
)

func encodeTxnEntry(b []byte, t AbortedTxn) {
	binary.BigEndian.PutUint16(b, txnEntryVersion)
	binary.BigEndian.PutUint64(b[2:], uint64(t.ProducerID))
	binary.BigEndian.PutUint64(b[10:], uint64(t.FirstOffset))
	binary.BigEndian.PutUint64(b[18:], uint64(t.LastOffset))
	binary.BigEndian.PutUint64(b[26:], uint64(t.LastStableOffset))
}

func decodeTxnEntry(b []byte) (AbortedTxn, error) {
	if v := binary.BigEndian.Uint16(b); v != txnEntryVersion {
		return AbortedTxn{}, &record.Corrupt{Reason: fmt.Sprintf("entry of the transaction index has version %d", int16(v))}
	}
	return AbortedTxn{
		ProducerID:       record.ProducerID(binary.BigEndian.Uint64(b[2:])),
		FirstOffset:      int64(binary.BigEndian.Uint64(b[10:])),
		LastOffset:       int64(binary.BigEndian.Uint64(b[18:])),
		LastStableOffset: int64(binary.BigEndian.Uint64(b[26:])),
	}, nil
}

// AppendTxnIndex appends the content of a transaction index file to dst.
func AppendTxnIndex(dst []byte, aborted []AbortedTxn) []byte {
	for _, t := range aborted {
		var b [txnEntryBytes]byte
		encodeTxnEntry(b[:], t)
		dst = append(dst, b[:]...)
	}
	return dst
}

// ParseTxnIndex decodes the content of a transaction index file. The error is a *record.Corrupt.
func ParseTxnIndex(b []byte) ([]AbortedTxn, error) {
	if len(b)%txnEntryBytes != 0 {
		return nil, &record.Corrupt{Reason: "transaction index ends inside an entry"}
	}
	var aborted []AbortedTxn
	for ; len(b) > 0; b = b[txnEntryBytes:] {
		t, err := decodeTxnEntry(b)
		if err != nil {
			return nil, err
		}
		aborted = append(aborted, t)
	}
	return aborted, nil
}

// addToSum extends the checksum by one entry.
func (x *txnIndex) addToSum(t AbortedTxn) {
	var b [txnEntryBytes]byte
	encodeTxnEntry(b[:], t)
	x.sum = crc32.Update(x.sum, castagnoli, b[:])
}

// create makes an empty file.
func (x *txnIndex) create() error {
	f, err := x.handle.create()
	if err != nil {
		return err
	}
	defer x.handle.release()
	x.written, x.unsynced = true, true
	x.entries.Store(0)
	x.sum = 0
	return f.Truncate(0)
}

// check validates the entries for offsets [base, next) and describes the problem, or returns "".
func (x *txnIndex) check(base, next int64) (problem string, err error) {
	const corrupt = "transaction index corrupt"
	after := base
	x.sum = 0
	err = x.each(func(t AbortedTxn) bool {
		if t.LastOffset < after || t.LastOffset >= next || t.FirstOffset < 0 || t.FirstOffset > t.LastOffset {
			problem = corrupt
			return false
		}
		after = t.LastOffset + 1
		x.addToSum(t)
		return true
	})
	if notBatch(err) {
		return corrupt, nil
	}
	return problem, err
}

func (x *txnIndex) append(t AbortedTxn) error {
	f, err := x.handle.create()
	if err != nil {
		return err
	}
	defer x.handle.release()
	var b [txnEntryBytes]byte
	encodeTxnEntry(b[:], t)
	n := x.entries.Load()
	x.written, x.unsynced = true, true
	if _, err := f.WriteAt(b[:], n*txnEntryBytes); err != nil {
		return err
	}
	x.entries.Store(n + 1)
	x.addToSum(t)
	return nil
}

// each calls f with the entries in order until it returns false.
func (x *txnIndex) each(f func(AbortedTxn) bool) error {
	n := x.entries.Load()
	if n == 0 {
		return nil
	}
	file, err := x.handle.acquire()
	if err != nil {
		return err
	}
	defer x.handle.release()
	block := blocks.Get().(*[blockBytes]byte)
	defer blocks.Put(block)
	const perBlock = blockBytes / txnEntryBytes
	for i := int64(0); i < n; i += perBlock {
		b := block[:min(perBlock, n-i)*txnEntryBytes]
		if err := vfs.ReadFull(file, b, i*txnEntryBytes); err != nil {
			return err
		}
		for ; len(b) > 0; b = b[txnEntryBytes:] {
			t, err := decodeTxnEntry(b)
			if err != nil {
				return err
			}
			if !f(t) {
				return nil
			}
		}
	}
	return nil
}

// truncateTo removes the entries of markers at offset or later.
func (x *txnIndex) truncateTo(offset int64) error {
	keep := int64(0)
	x.sum = 0
	if err := x.each(func(t AbortedTxn) bool {
		if t.LastOffset >= offset {
			return false
		}
		keep++
		x.addToSum(t)
		return true
	}); err != nil {
		return err
	}
	return x.resize(keep)
}

// resize keeps the first n entries.
func (x *txnIndex) resize(n int64) error {
	if n == x.entries.Load() {
		return nil
	}
	f, err := x.handle.acquire()
	if err != nil {
		return err
	}
	defer x.handle.release()
	x.unsynced = true
	x.entries.Store(n)
	return f.Truncate(n * txnEntryBytes)
}

func (x *txnIndex) sync() error {
	if !x.unsynced {
		return nil
	}
	f, err := x.handle.acquire()
	if err != nil {
		return err
	}
	defer x.handle.release()
	if err := f.Sync(); err != nil {
		return err
	}
	x.unsynced = false
	return nil
}
