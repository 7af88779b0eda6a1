package txn

import (
	"github.com/twmb/franz-go/pkg/kbin"

	"sluice/internal/contract/losswire"
	"sluice/protocol/record"
)

// markersTag is "SLM", a tagged field of a complete transaction's record that Kafka ignores. It has the
// positions of the markers.
const markersTag = 0x534c4d

// maxMarkersBytes has room for over a thousand positions. Without a limit, the final record of a very
// wide transaction could be too large to append.
const maxMarkersBytes = 32 << 10

func appendMarkers(dst []byte, markers []losswire.Marker) []byte {
	for _, m := range markers {
		if len(dst) >= maxMarkersBytes {
			break
		}
		dst = kbin.AppendUuid(dst, m.Topic)
		dst = kbin.AppendVarint(dst, m.Partition)
		dst = kbin.AppendVarint(dst, int32(m.LeaderEpoch))
		dst = kbin.AppendVarlong(dst, m.Offset)
	}
	return dst
}

// parseMarkers returns nil for a malformed field.
func parseMarkers(src []byte) (markers []losswire.Marker) {
	r := kbin.Reader{Src: src}
	for r.Ok() && len(r.Src) > 0 {
		markers = append(markers, losswire.Marker{Topic: r.Uuid(), Partition: r.Varint(), LeaderEpoch: record.LeaderEpoch(r.Varint()), Offset: r.Varlong()})
	}
	if !r.Ok() {
		return nil
	}
	return markers
}
