package removal

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
)

// File holds a log's Bounds in the partition's directory. Kafka ignores it. See
// docs/reference/formats/log.md.
const File = "sluice-compaction"

// stored is the content of File.
type stored struct {
	RemovedTo   int64  `json:"removed_to"`
	CompactedTo int64  `json:"compacted_to"`
	Partial     bool   `json:"partial,omitempty"`
	RestoredTo  int64  `json:"restored_to,omitempty"`
	Checksum    uint32 `json:"crc32c"`
}

func (b Bounds) checksum() uint32 {
	return crc32.Checksum(fmt.Appendf(nil, "%d %d %t %d", b.RemovedTo, b.CompactedTo, b.Partial, b.RestoredTo), crc32.MakeTable(crc32.Castagnoli))
}

// Encode returns the content of File.
func (b Bounds) Encode() []byte {
	content, _ := json.Marshal(stored{b.RemovedTo, b.CompactedTo, b.Partial, b.RestoredTo, b.checksum()}) // cannot fail for these types
	return append(content, '\n')
}

// Decode parses the content of File.
func Decode(content []byte) (Bounds, error) {
	var s stored
	if err := json.Unmarshal(content, &s); err != nil {
		return Bounds{}, err
	}
	b := Bounds{s.RemovedTo, s.CompactedTo, s.Partial, s.RestoredTo}
	// An offset that is too high would make uncommitted records count as committed.
	if s.Checksum != b.checksum() {
		return Bounds{}, errors.New("checksum does not match")
	}
	return b, nil
}
