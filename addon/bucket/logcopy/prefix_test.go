package logcopy

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
	"sluice/storage/vfs"
)

func TestBefore_EndsAtEachOffset(t *testing.T) {
	store := objstore.NewDirectory(vfs.NewEphemeral(), "/bucket", "")
	var batches [][]byte // each has its offset as its leader epoch
	for i := range int32(4) {
		batches = append(batches, encode(kmsg.RecordBatch{FirstOffset: int64(i), PartitionLeaderEpoch: i}))
	}
	whole := Copy{EndOffset: 4}
	for two := range slices.Chunk(batches, 2) {
		p, err := put(t.Context(), store, "p/", slices.Concat(two...))
		if err != nil {
			t.Fatal(err)
		}
		whole.Parts = append(whole.Parts, p)
	}
	for offset := range whole.EndOffset + 1 {
		c, err := whole.Before(t.Context(), store, offset)
		if err != nil || !c.Valid() || c.EndOffset != offset || c.LeaderEpoch() != record.LeaderEpoch(offset-1) {
			t.Fatalf("before %d: %+v, %v", offset, c, err)
		}
		var read []byte
		for _, p := range c.Parts {
			content, err := p.Read(t.Context(), store)
			if err != nil {
				t.Fatal(err)
			}
			read = append(read, content...)
		}
		if !slices.Equal(read, slices.Concat(batches[:offset]...)) {
			t.Errorf("before %d: the parts have other batches", offset)
		}
	}
}
