package layout

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"sort"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/producer"
	"sluice/storage/segment"
)

const (
	maxIndexesBytes  = 256 << 20
	offsetEntryBytes = 8
	timeEntryBytes   = 12
)

type timeEntry struct{ timestampMs, offset int64 }

// Index is what a reader needs to know about a remote segment. It is immutable.
type Index struct {
	Segment *catalog.Segment
	// Aborted lists the transactions whose abort marker is in the segment, in marker order.
	Aborted []segment.AbortedTxn
	// StableTo is the last stable offset at the segment's end. Later segments abort nothing below it.
	StableTo int64

	log    logObject
	blocks []block     // ascending; the first is at position 0
	summed bool        // the blocks come from a trailer
	times  []timeEntry // ascending; the last entry of each block
}

// Load downloads and verifies a segment's manifest and indexes.
func Load(ctx context.Context, store objstore.Store, s *catalog.Segment) (*Index, State, error) {
	key := ObjectKey(s, ManifestSuffix)
	m, err := readManifest(ctx, store, key)
	if err != nil {
		return nil, State{}, err
	}
	x := &Index{Segment: s}
	x.log, err = newLogObject(ObjectKey(s, LogSuffix), m)
	if err == nil && m.Chunks.FileBytes != s.Bytes {
		err = damagedf("it describes %d bytes, and the segment has %d", m.Chunks.FileBytes, s.Bytes)
	}
	if err != nil {
		return nil, State{}, objectError(store, key, err)
	}
	key = ObjectKey(s, IndexesSuffix)
	object, err := objstore.ReadAll(ctx, store, key, maxIndexesBytes)
	if err != nil {
		return nil, State{}, objectError(store, key, err)
	}
	state, err := x.parse(object, m.Indexes)
	if err != nil {
		return nil, State{}, objectError(store, key, err)
	}
	return x, state, nil
}

// split cuts the object into the parts that follow each other from its start, and returns their end.
func (r indexRanges) split(object []byte) (parts [5][]byte, end int, err error) {
	for i, at := range []*byteRange{&r.Offset, &r.Timestamp, &r.ProducerSnapshot, &r.LeaderEpoch, r.Transaction} {
		if at == nil {
			continue
		}
		if int(at.Position) != end || at.Size < 0 || int(at.Size) > len(object)-end {
			return parts, 0, damagedf("its %d bytes do not hold the indexes that the manifest lists", len(object))
		}
		parts[i] = object[end : end+int(at.Size)]
		end += int(at.Size)
	}
	return parts, end, nil
}

func (x *Index) parse(object []byte, ranges indexRanges) (State, error) {
	parts, end, err := ranges.split(object)
	if err != nil {
		return State{}, err
	}
	offsets, times, snapshot, epochs, aborted := parts[0], parts[1], parts[2], parts[3], parts[4]
	x.summed = end < len(object)
	if x.summed {
		x.blocks, err = parseTrailer(object, end)
	} else {
		x.blocks = blocksOf(x.Segment, offsets)
	}
	if err != nil {
		return State{}, err
	}
	if !x.blocksInOrder() {
		return State{}, damagedf("the offset index is out of order")
	}
	x.keepTimes(times)
	x.Aborted, err = segment.ParseTxnIndex(aborted)
	if err != nil {
		return State{}, damagedf("%v", err)
	}
	var producers producer.Table
	if len(snapshot) > 0 { // without one, StableTo stays 0: any transaction may be open
		if err := producers.Load(snapshot, x.Segment.EndOffset, 0, math.MaxInt64); err != nil {
			return State{}, damagedf("%v", err)
		}
		x.StableTo = producers.LastStableOffset(x.Segment.EndOffset)
	}
	history, err := parseHistory(epochs)
	return State{History: history, Producers: producers.Append(nil)}, err
}

// blocksOf divides a segment at entries of its offset index.
func blocksOf(s *catalog.Segment, offsets []byte) []block {
	if s.Bytes == 0 {
		return nil
	}
	blocks := []block{{offset: s.StartOffset}}
	for ; len(offsets) >= offsetEntryBytes; offsets = offsets[offsetEntryBytes:] {
		b := block{offset: s.StartOffset + int64(binary.BigEndian.Uint32(offsets)), position: int64(binary.BigEndian.Uint32(offsets[4:]))}
		if b.position-blocks[len(blocks)-1].position >= BlockBytes {
			blocks = append(blocks, b)
		}
	}
	return blocks
}

func (x *Index) blocksInOrder() bool {
	s := x.Segment
	previous := block{offset: s.StartOffset - 1, position: -1}
	for _, b := range x.blocks {
		if b.offset <= previous.offset || b.offset >= s.EndOffset || b.position <= previous.position || b.position >= int64(s.Bytes) {
			return false
		}
		previous = b
	}
	return s.Bytes == 0 || len(x.blocks) > 0 && x.blocks[0].position == 0
}

func (x *Index) keepTimes(times []byte) {
	for ; len(times) >= timeEntryBytes; times = times[timeEntryBytes:] {
		e := timeEntry{int64(binary.BigEndian.Uint64(times)), x.Segment.StartOffset + int64(binary.BigEndian.Uint32(times[8:]))}
		last := len(x.times) - 1
		switch {
		case last >= 0 && e.timestampMs <= x.times[last].timestampMs: // the zeros of an untrimmed index
		case last >= 0 && x.BlockOf(e.offset) == x.BlockOf(x.times[last].offset):
			x.times[last] = e
		default:
			x.times = append(x.times, e)
		}
	}
}

func parseHistory(content []byte) (history []catalog.Epoch, err error) {
	err = checkpoint.ParseEntries("leader epochs", content, func(line string) error {
		var e catalog.Epoch
		if _, err := fmt.Sscanf(line, "%d %d", &e.Epoch, &e.StartOffset); err != nil {
			return err
		}
		if last := len(history) - 1; e.Epoch < 0 || e.StartOffset < 0 || last >= 0 && (e.Epoch <= history[last].Epoch || e.StartOffset < history[last].StartOffset) {
			return &record.Corrupt{Reason: "out of order"}
		}
		history = append(history, e)
		return nil
	})
	if err != nil {
		return nil, damagedf("%v", err)
	}
	return history, nil
}

// MemoryBytes estimates the memory that the index holds.
func (x *Index) MemoryBytes() int64 {
	return int64(512 + 24*len(x.blocks) + 16*len(x.times) + 32*len(x.Aborted) + 8*len(x.log.positions))
}

// Blocks returns the number of blocks.
func (x *Index) Blocks() int { return len(x.blocks) }

// BlockOf returns the first block that may have a batch that ends at or after an offset.
func (x *Index) BlockOf(offset int64) int {
	return max(sort.Search(len(x.blocks), func(i int) bool { return x.blocks[i].offset > offset })-1, 0)
}

// BlockSince returns the first block that may have a timestamp of at least timestampMs.
//
// The time index gets an entry at each index interval in which the largest timestamp has grown. The
// wanted batch is thus in the interval of the first entry that is late enough, which spans at most the
// entry's block and the one before.
func (x *Index) BlockSince(timestampMs int64) int {
	i := sort.Search(len(x.times), func(i int) bool { return x.times[i].timestampMs >= timestampMs })
	if i == len(x.times) {
		return 0
	}
	return max(x.BlockOf(x.times[i].offset)-1, 0)
}

// BlockBytes returns the size of a block.
func (x *Index) BlockBytes(i int) int64 {
	if i+1 < len(x.blocks) {
		return x.blocks[i+1].position - x.blocks[i].position
	}
	return int64(x.Segment.Bytes) - x.blocks[i].position
}
