package losswire

// What a broker that has crashed adds to three of Kafka's requests, so that it can lead again without
// the replicas that are still down. Kafka ignores the field, and then keeps to its own rules.

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// crashTag is "SLC".
const crashTag = 0x534c43

func crashField(tags *kmsg.Tags) (field []byte, present bool) {
	tags.Each(func(key uint32, value []byte) {
		if key == crashTag {
			field, present = value, true
		}
	})
	return field, present
}

// Crash is in the BrokerRegistration request of a broker that has synced only some of its topics.
type Crash struct {
	BrokerEpoch int64       // of the run that has crashed
	Unsynced    []uuid.UUID // the topics whose replicas may have lost records
}

// PutCrash sets the tagged field.
func PutCrash(tags *kmsg.Tags, c Crash) {
	field := kbin.AppendVarlong(nil, c.BrokerEpoch)
	for _, topic := range c.Unsynced {
		field = kbin.AppendUuid(field, topic)
	}
	tags.Set(crashTag, field)
}

// GetCrash returns false if the field is missing or malformed.
func GetCrash(tags *kmsg.Tags) (c Crash, ok bool) {
	field, _ := crashField(tags)
	r := kbin.Reader{Src: field}
	c.BrokerEpoch = r.Varlong()
	for r.Ok() && len(r.Src) > 0 {
		c.Unsynced = append(c.Unsynced, r.Uuid())
	}
	return c, r.Ok()
}

// PutIntact marks a partition of an AssignReplicasToDirs request whose replica returns from the
// directory LOST with the log that it had before.
func PutIntact(tags *kmsg.Tags) { tags.Set(crashTag, nil) }

// IsIntact reports whether PutIntact has set the field.
func IsIntact(tags *kmsg.Tags) bool {
	_, present := crashField(tags)
	return present
}

// A History is in a follower's Fetch request until the leader has served the partition. The request's
// own fields say where the log ends, but not what is committed, or which other logs it contains.
type History struct {
	HighWatermark  int64              // exclusive
	CommittedEpoch record.LeaderEpoch // of the record before HighWatermark, or record.NoLeaderEpoch
	Epochs         []EpochStart       // the last MaxEpochs of the log, in ascending order
}

// EpochStart is a leader epoch and its first offset.
type EpochStart struct {
	Epoch  record.LeaderEpoch
	Offset int64
}

// MaxEpochs limits History.Epochs. Only those after the high watermark matter.
const MaxEpochs = 8

// EpochAt returns the leader epoch of a record of the log, or record.NoLeaderEpoch if it is not listed.
func (h *History) EpochAt(offset int64) record.LeaderEpoch {
	epoch := record.NoLeaderEpoch
	for _, e := range h.Epochs {
		if e.Offset <= offset {
			epoch = e.Epoch
		}
	}
	return epoch
}

// PutHistory sets the tagged field.
func PutHistory(tags *kmsg.Tags, h History) {
	field := kbin.AppendVarint(kbin.AppendVarlong(nil, h.HighWatermark), int32(h.CommittedEpoch))
	for _, e := range h.Epochs {
		field = kbin.AppendVarlong(kbin.AppendVarint(field, int32(e.Epoch)), e.Offset)
	}
	tags.Set(crashTag, field)
}

// GetHistory returns nil if the field is missing, malformed or too long.
func GetHistory(tags *kmsg.Tags) *History {
	field, present := crashField(tags)
	if !present {
		return nil
	}
	r := kbin.Reader{Src: field}
	h := &History{HighWatermark: r.Varlong(), CommittedEpoch: record.LeaderEpoch(r.Varint())}
	for r.Ok() && len(r.Src) > 0 && len(h.Epochs) < MaxEpochs {
		h.Epochs = append(h.Epochs, EpochStart{Epoch: record.LeaderEpoch(r.Varint()), Offset: r.Varlong()})
	}
	if !r.Ok() || len(r.Src) > 0 {
		return nil
	}
	return h
}
