// Package electwire holds what the broker and its client agree on beyond Kafka's protocol, so that an
// unclean election can pick the most complete log. Both additions are a tagged field with JSON.
//
//   - A ListOffsets request from the debugging replica that has the field gets a Log for each partition.
//   - An ElectLeaders request of type Designated names the leaders in each topic.
//
// Kafka ignores the first, and rejects the second without an election. The package has no state.
package electwire

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tag is far above those that Kafka assigns.
const tag = 0x534c45

// Designated is the type of an unclean election whose topics carry Leaders.
const Designated int8 = 0x53

// Ask is the field of a ListOffsets request.
type Ask struct{}

// Log describes a replica's log, whether or not it leads.
type Log struct {
	LogStartOffset int64 `json:"log_start_offset"`
	LogEndOffset   int64 `json:"log_end_offset"`
	HighWatermark  int64 `json:"high_watermark"`
	LastEpoch      int32 `json:"last_epoch"`           // of the last record; -1 if unknown
	Incomplete     bool  `json:"incomplete,omitempty"` // it is known to lack records
}

// Leaders has a broker id for each partition of a topic, in the request's order.
type Leaders []int32

// A Field is a value of the tagged field.
type Field interface{ Ask | Log | Leaders }

// Put sets the tagged field.
func Put[F Field](tags *kmsg.Tags, value F) {
	encoded, _ := json.Marshal(value) // cannot fail for these types
	tags.Set(tag, encoded)
}

// Get returns the tagged field. ok is false if it is missing or invalid.
func Get[F Field](tags *kmsg.Tags) (value F, ok bool) {
	tags.Each(func(key uint32, encoded []byte) {
		if key == tag {
			ok = json.Unmarshal(encoded, &value) == nil
		}
	})
	return value, ok
}
