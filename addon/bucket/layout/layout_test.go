package layout

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/compress"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/storage/producer"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sample is a segment from offset 100 on, with timestamps that mostly rise.
type sample struct {
	*Upload
	batches []record.Batch
	store   objstore.Store
}

func newSample(t testing.TB, count, valueBytes int) *sample {
	s := &sample{store: objstore.NewDirectory(vfs.NewMem(), "/tier", "")}
	random, o := rand.New(rand.NewPCG(1, 2)), record.Unattributed()
	o.BaseOffset = 100
	var content []byte
	for i := range int64(count) {
		r := record.Record{TimestampMs: 1000 + i/3*10 + random.Int64N(100), Value: make([]byte, valueBytes)}
		b, err := record.NewBuilder(o).Add(r, r).Build()
		check(t, err)
		s.batches = append(s.batches, b)
		content = append(content, b...)
		o.BaseOffset += 2
	}
	var err error
	s.Upload, err = Prepare(t.Context(), Source{
		Batches: bytes.NewReader(content), Bytes: int64(len(content)), StartOffset: 100, EndOffset: o.BaseOffset,
		Aborted: []segment.AbortedTxn{{ProducerID: 7, FirstOffset: 90, LastOffset: 101, LastStableOffset: 102}},
		History: []catalog.Epoch{{}, {Epoch: 2, StartOffset: 50}, {Epoch: 3, StartOffset: 102}}, Producers: new(producer.Table).Append(nil),
	})
	check(t, err)
	s.Segment.Topic, s.Segment.TopicID, s.Segment.ID, s.Segment.State = "orders", uuid.UUID{1}, uuid.UUID{2}, catalog.Copied
	manifest, err := s.PutData(t.Context(), s.store)
	check(t, err)
	check(t, manifest.Put(t.Context(), s.store))
	return s
}

func (s *sample) edit(t *testing.T, suffix string, f func([]byte) []byte) {
	key := ObjectKey(&s.Segment, suffix)
	content, err := objstore.ReadAll(t.Context(), s.store, key, 1<<30)
	check(t, err)
	check(t, objstore.PutBytes(t.Context(), s.store, key, f(content)))
}

// asPlugin removes the trailer, which Aiven's plugin does not write.
func (s *sample) asPlugin(t *testing.T) {
	s.edit(t, IndexesSuffix, func(b []byte) []byte { return b[:len(b)-len(s.blocks)*blockEntryBytes-4-len(trailerMagic)] })
}

// compress stores the segment as the plugin does with compression.enabled.
func (s *sample) compress(t *testing.T) {
	const chunk = 700_000
	var sizes []byte
	s.edit(t, LogSuffix, func(b []byte) (stored []byte) {
		for part := range slices.Chunk(b, chunk) {
			frame, err := compress.Compress(nil, compress.Zstd, 0, part)
			check(t, err)
			sizes = binary.BigEndian.AppendUint32(sizes, uint32(len(frame)))
			stored = append(stored, frame...)
		}
		return stored
	})
	s.edit(t, ManifestSuffix, func(b []byte) []byte {
		m, err := parseManifest(b)
		check(t, err)
		header := append(binary.BigEndian.AppendUint32(nil, uint32(len(sizes)/4)), 0, 0, 0, 0, 4)
		m.Compression, m.Chunks.Type, m.Chunks.ChunkBytes = true, "variable", chunk
		m.Chunks.Sizes, err = compress.Compress(nil, compress.Zstd, 0, append(header, sizes...))
		check(t, err)
		b, err = json.Marshal(m)
		check(t, err)
		return b
	})
}

func (s *sample) readAll(ctx context.Context) (x *Index, blocks []*Block, err error) {
	x, _, err = Load(ctx, s.store, &s.Segment)
	for i := 0; err == nil && i < x.Blocks(); i++ {
		var b *Block
		b, err = x.ReadBlock(ctx, s.store, i)
		blocks = append(blocks, b)
	}
	return x, blocks, err
}

func TestSegment_FindsEveryOffsetAndTime(t *testing.T) {
	s := newSample(t, 450, 10_000)
	for _, convert := range []func(*testing.T){func(*testing.T) {}, s.asPlugin, s.compress} {
		convert(t)
		x, blocks, err := s.readAll(t.Context())
		check(t, err)
		if len(blocks) != 5 || !slices.Equal(x.Aborted, s.source.Aborted) || x.StableTo != 1000 {
			t.Fatalf("%d blocks, aborted %v, stable to %d", len(blocks), x.Aborted, x.StableTo)
		}
		at, largest := 0, int64(0)
		for i, block := range blocks {
			for j := range block.Len() {
				b := block.Batch(j)
				if !bytes.Equal(b, s.batches[at]) || block.Find(b.BaseOffset()) != j || x.BlockOf(b.LastOffset()) != i || x.BlockOf(b.BaseOffset()) < i-1 {
					t.Fatalf("batch %d is not found in block %d", at, i)
				}
				if since := x.BlockSince(b.MaxTimestamp()); b.MaxTimestamp() > largest && (since > i || since < i-2) {
					t.Fatalf("the search for the time of batch %d starts in block %d, not %d", at, since, i)
				}
				largest = max(largest, b.MaxTimestamp())
				at++
			}
		}
		if at != len(s.batches) || largest != s.Segment.MaxTimestampMs {
			t.Fatalf("%d batches up to time %d", at, largest)
		}
	}
}

func TestDescribe_RebuildsTheSegmentFromTheBucket(t *testing.T) {
	s := newSample(t, 3, 10)
	const key = "orders-AQAAAAAAAAAAAAAAAAAAAA/0/00000000000000000100-AgAAAAAAAAAAAAAAAAAAAA.rsm-manifest"
	described, err := Describe(t.Context(), s.store, key)
	check(t, err)
	_, state, err := Load(t.Context(), s.store, described)
	check(t, err)
	if diff := cmp.Diff(&s.Segment, described) + cmp.Diff(s.source.State, state); diff != "" {
		t.Fatal(diff)
	}
	check(t, Delete(t.Context(), s.store, described))
	for o := range s.store.List(t.Context(), "") {
		t.Errorf("%s is left", o.Key)
	}
}

func TestLoad_NamesTheDamagedObject(t *testing.T) {
	for _, suffix := range []string{LogSuffix, IndexesSuffix} {
		s := newSample(t, 3, 10)
		expect := func(cause error) {
			t.Helper()
			if _, _, err := s.readAll(t.Context()); !errors.Is(err, cause) || !strings.Contains(err.Error(), ObjectKey(&s.Segment, suffix)) {
				t.Fatalf("%s: %v", suffix, err)
			}
		}
		var original []byte
		s.edit(t, suffix, func(b []byte) []byte { original = b; return b })
		for i := range original {
			s.edit(t, suffix, func([]byte) []byte {
				flipped := slices.Clone(original)
				flipped[i] ^= 1
				return flipped
			})
			expect(ErrDamaged)
		}
		s.edit(t, suffix, func([]byte) []byte { return original[:len(original)-1] })
		expect(ErrDamaged)
		check(t, s.store.Delete(t.Context(), ObjectKey(&s.Segment, suffix)))
		expect(objstore.ErrNotFound)
	}
}

func TestLoad_RefusesEncryptedSegments(t *testing.T) {
	s := newSample(t, 1, 10)
	s.edit(t, ManifestSuffix, func(b []byte) []byte { return append([]byte(`{"encryption":{"aad":"AA=="},`), b[1:]...) })
	if _, _, err := s.readAll(t.Context()); !errors.Is(err, ErrUnsupported) {
		t.Fatal(err)
	}
}

// The input is how Aiven's plugin encodes these sizes.
func TestDecodeSizes(t *testing.T) {
	frame, _ := base64.StdEncoding.DecodeString("KLUv/SAPeQAAAAAAAwAAAAoBAAoAAAAe")
	if sizes, err := decodeSizes(frame); err != nil || !slices.Equal(sizes, []int64{10, 20, 30}) {
		t.Fatal(sizes, err)
	}
}

// truncating is a store that drops the last byte of each object.
type truncating struct{ objstore.Store }

func (s truncating) Put(ctx context.Context, key string, content io.ReaderAt, size int64) error {
	return s.Store.Put(ctx, key, content, size-1)
}

func TestUpload_VerifiesSourceAndCopy(t *testing.T) {
	s := newSample(t, 2, 10)
	if _, err := s.PutData(t.Context(), truncating{s.store}); !errors.Is(err, ErrDamaged) {
		t.Errorf("Put to a store that loses bytes: %v", err)
	}
	for _, at := range []int{7, len(s.batches[0]) - 1} { // the offset, and a byte that the CRC covers
		content := slices.Concat(s.batches...)
		content[at] ^= 1
		s.source.Batches = bytes.NewReader(content)
		if _, err := Prepare(t.Context(), s.source); !errors.As(err, new(*record.Corrupt)) {
			t.Errorf("Prepare with damage at %d: %v", at, err)
		}
	}
}

func TestClaim(t *testing.T) {
	store := objstore.NewDirectory(vfs.NewMem(), "/tier", "")
	check(t, Claim(t.Context(), store, "one"))
	check(t, Claim(t.Context(), store, "one"))
	if err := Claim(t.Context(), store, "two"); !errors.As(err, new(*ForeignError)) {
		t.Fatal(err)
	}
}

func FuzzLoad(f *testing.F) {
	s := newSample(f, 3, 10)
	keys := []string{ObjectKey(&s.Segment, ManifestSuffix), ObjectKey(&s.Segment, IndexesSuffix), ObjectKey(&s.Segment, LogSuffix)}
	var seeds [3][]byte
	for i, key := range keys {
		seeds[i], _ = objstore.ReadAll(f.Context(), s.store, key, 1<<20)
	}
	f.Add(seeds[0], seeds[1], seeds[2])
	f.Add(seeds[0], seeds[1][:len(seeds[1])-28], seeds[2])
	f.Fuzz(func(t *testing.T, manifest, indexes, log []byte) {
		for i, content := range [][]byte{manifest, indexes, log} {
			check(t, objstore.PutBytes(t.Context(), s.store, keys[i], content))
		}
		if _, _, err := s.readAll(t.Context()); err != nil && !errors.As(err, new(*ObjectError)) {
			t.Fatal(err)
		}
	})
}
