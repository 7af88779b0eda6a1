// Package excerpt cuts record batches down to the records that a share consumer has acquired. An
// excerpt looks like a compacted batch: it keeps the base offset and the last offset delta. It is
// uncompressed, so that cutting a cached batch costs only a copy and a checksum.
//
// Concurrency: a Source is immutable, and a Cache is safe for concurrent use.
package excerpt

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"sort"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/share/delivery"
	"sluice/internal/memory"
	"sluice/protocol/compress"
	"sluice/protocol/record"
)

const (
	maxPlainBytes = 16 << 20 // a batch that decompresses to more is not cut

	// Positions in a batch header.
	lengthAt, epochAt, crcAt, attributesAt, countAt = 8, 12, 17, 21, 57
	codecBits                                       = 7
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Source is a batch that is ready to be cut.
type Source struct {
	delivery.Range
	header  []byte // the whole batch if it is too large to cut
	plain   []byte
	records []position
}

type position struct{ offsetDelta, from, to int32 }

// Open decompresses a batch and locates its records. The result shares no memory with b.
func Open(b record.Batch) (s *Source, err error) {
	s = &Source{First: b.BaseOffset(), Last: b.LastOffset(), header: slices.Clone(b[:record.HeaderBytes])}
	if payload := b[record.HeaderBytes:]; b.Codec() == compress.None || len(payload) == 0 {
		s.plain = slices.Clone(payload)
	} else {
		s.plain, err = compress.Decompress(nil, b.Codec(), payload, maxPlainBytes)
	}
	if errors.Is(err, compress.ErrTooLarge) {
		s.header = slices.Clone(b)
		return s, nil
	}
	rest := kbin.Reader{Src: s.plain}
	for len(rest.Src) > 0 {
		from := len(s.plain) - len(rest.Src)
		fields := kbin.Reader{Src: rest.VarintBytes()}
		fields.Int8()    // attributes
		fields.Varlong() // timestamp delta
		s.records = append(s.records, position{fields.Varint(), int32(from), int32(len(s.plain) - len(rest.Src))})
		if !fields.Ok() {
			return nil, kerr.CorruptMessage
		}
	}
	return s, err
}

func (s *Source) bytes() int { return len(s.header) + cap(s.plain) + 12*cap(s.records) }

// Writer collects the excerpts for one partition of a response.
type Writer struct {
	MaxBytes   int
	AtLeastOne bool             // the first record may exceed MaxBytes
	Pending    []delivery.Grant // ascending; the Writer consumes it

	Batches    []byte
	Sent, Gone []delivery.Grant // Gone were granted but are not in the log
}

// pass moves the pending offsets up to last to a list.
func (w *Writer) pass(to *[]delivery.Grant, last int64) {
	for len(w.Pending) > 0 && w.Pending[0].First <= last {
		g := w.Pending[0]
		g.Last = min(g.Last, last)
		w.Pending[0].First = g.Last + 1
		if w.Pending[0].Len() == 0 {
			w.Pending = w.Pending[1:]
		}
		if n := len(*to) - 1; n >= 0 && (*to)[n].Last+1 == g.First && (*to)[n].Deliveries == g.Deliveries {
			(*to)[n].Last = g.Last
		} else {
			*to = append(*to, g)
		}
	}
}

func (w *Writer) fits(bytes int) bool {
	return len(w.Batches)+bytes <= w.MaxBytes || w.AtLeastOne && len(w.Sent) == 0
}

// Add appends the pending records of s, which is the first batch that ends at or after the first
// of them. It reports whether they all fit.
func (w *Writer) Add(s *Source) (fits bool) {
	w.pass(&w.Gone, s.First-1)
	if !w.fits(len(s.header)) {
		return false
	}
	start, count := len(w.Batches), uint32(0)
	w.Batches = append(w.Batches, s.header...)
	if len(s.header) > record.HeaderBytes { // the batch is too large to cut
		w.pass(&w.Sent, s.Last)
		return true
	}
	defer func() { w.seal(start, count) }()
	for rest := s.records; len(w.Pending) > 0 && len(rest) > 0; {
		switch wanted, r := w.Pending[0].First-s.First, rest[0]; {
		case int64(r.offsetDelta) < wanted:
			rest = rest[sort.Search(len(rest), func(i int) bool { return i > 0 && int64(rest[i].offsetDelta) >= wanted }):]
		case int64(r.offsetDelta) > wanted:
			w.pass(&w.Gone, s.First+int64(r.offsetDelta)-1)
		case !w.fits(int(r.to - r.from)):
			return false
		default:
			w.Batches = append(w.Batches, s.plain[r.from:r.to]...)
			count++
			rest = rest[1:]
			w.pass(&w.Sent, s.First+wanted)
		}
	}
	w.pass(&w.Gone, s.Last)
	return true
}

// seal completes the header of the last excerpt, or removes an empty one.
func (w *Writer) seal(start int, count uint32) {
	if count == 0 {
		w.Batches = w.Batches[:start]
		return
	}
	b := w.Batches[start:]
	b[attributesAt+1] &^= codecBits
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-epochAt))
	binary.BigEndian.PutUint32(b[countAt:], count)
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[attributesAt:], castagnoli))
}

// The limits of a Cache.
const (
	maxCached     = 256
	maxCacheBytes = 32 << 20
)

// Cache keeps the most recently used Sources. Under key order, many fetches take a few records each
// from the same batch. The zero value is empty.
type Cache struct {
	// Memory is charged for the entries, and may lower maxCacheBytes. It is constant, and may be nil.
	Memory *memory.Pool

	mu      sync.Mutex
	entries []cached // least recently used first
	bytes   int      // of entries; between calls, within the limit unless there is only one
}

type cached struct {
	log uint64
	*Source
}

// Get returns the Source that holds an offset of a log, or nil.
func (c *Cache) Get(log uint64, offset int64) *Source {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, e := range slices.Backward(c.entries) {
		if e.log == log && e.First <= offset && offset <= e.Last {
			c.entries = append(slices.Delete(c.entries, i, i+1), e)
			return e.Source
		}
	}
	return nil
}

// Put adds a Source.
func (c *Cache) Put(log uint64, s *Source) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = append(c.entries, cached{log, s})
	c.bytes += s.bytes()
	c.shrinkLocked()
}

// Shrink drops the entries beyond the present limit.
func (c *Cache) Shrink() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shrinkLocked()
}

func (c *Cache) shrinkLocked() {
	limit := int(min(c.Memory.Limit(), maxCacheBytes))
	// The newest stays, or each fetch from a large batch would decompress it again.
	for len(c.entries) > maxCached || len(c.entries) > 1 && c.bytes > limit {
		c.bytes -= c.entries[0].bytes()
		c.entries = slices.Delete(c.entries, 0, 1)
	}
	c.Memory.Set(int64(c.bytes))
}
