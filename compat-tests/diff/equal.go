package diff

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The comparisons that the rules of normalise.go name.

// bothPositive compares sizes of disks: both absent, or both there.
func bothPositive(c *comparison, path, at string, k, s reflect.Value) {
	if (k.Int() > 0) != (s.Int() > 0) || k.Int() <= 0 && k.Int() != s.Int() {
		c.differ(path, at, show(k), show(s))
	}
}

// sameInstant compares times in milliseconds: absent on both, or a time of this run on both.
func sameInstant(c *comparison, path, at string, k, s reflect.Value) {
	now := time.Now().UnixMilli()
	of := func(v reflect.Value) string {
		switch ms := v.Int(); {
		case ms < 0:
			return strconv.FormatInt(ms, 10)
		case ms > now-10*60_000 && ms < now+60_000:
			return "now"
		default:
			return strconv.FormatInt(ms, 10)
		}
	}
	if of(k) != of(s) {
		c.differ(path, at, of(k), of(s))
	}
}

// renamed gives the comparison of ids: none of the absent values on either side or on both, and otherwise one id for one id.
func renamed(class string, absent ...any) func(c *comparison, path, at string, k, s reflect.Value) {
	return func(c *comparison, path, at string, k, s reflect.Value) {
		if k.Kind() == reflect.Pointer {
			if k.IsNil() || s.IsNil() {
				if k.IsNil() != s.IsNil() {
					c.differ(path, at, show(k), show(s))
				}
				return
			}
			k, s = k.Elem(), s.Elem()
		}
		kv, sv := k.Interface(), s.Interface()
		if slices.Contains(absent, kv) || slices.Contains(absent, sv) {
			if kv != sv {
				c.differ(path, at, show(k), show(s))
			}
			return
		}
		if class == "member id" && len(k.String()) != len(s.String()) {
			c.differ(path, at, show(k), show(s))
			return
		}
		if !c.n.rename(class, kv, sv) {
			c.differ(path, at, show(k), show(s)+" (stands for another "+class+")")
		}
	}
}

func samePlaces(c *comparison, path, at string, k, s reflect.Value) {
	there, here := k.FieldByName("Replicas").Interface().([]int32), s.FieldByName("Replicas").Interface().([]int32)
	moved := reflect.New(s.Type()).Elem()
	copyInto(moved, s)
	stand := func(id reflect.Value) {
		if i := slices.Index(here, int32(id.Int())); i >= 0 && i < len(there) {
			id.SetInt(int64(there[i]))
		}
	}
	for i := range moved.NumField() {
		switch f := moved.Field(i); {
		case slices.Contains([]string{"Leader", "LeaderID"}, moved.Type().Field(i).Name):
			stand(f)
		case f.Type() == reflect.TypeFor[[]int32]():
			for j := range f.Len() {
				stand(f.Index(j))
			}
		}
	}
	c.fields(path, at, k, moved)
}

func bothBrokers(c *comparison, path, at string, k, s reflect.Value) {
	if (k.Int() >= 0) != (s.Int() >= 0) {
		c.differ(path, at, show(k), show(s))
	}
}

// sameConfig compares a described config: all of it, but for where the broker is.
func sameConfig(c *comparison, path, at string, k, s reflect.Value) {
	if placeConfigs[k.FieldByName("Name").String()] {
		k, s = without(k), without(s)
	}
	c.fields(path, at, k, s)
}

// without is a described config without its values.
func without(v reflect.Value) reflect.Value {
	config := v.Interface().(kmsg.DescribeConfigsResponseResourceConfig)
	config.Value = nil
	config.ConfigSynonyms = slices.Clone(config.ConfigSynonyms)
	for i := range config.ConfigSynonyms {
		config.ConfigSynonyms[i].Value = nil
	}
	return reflect.ValueOf(&config).Elem()
}

// sameTopicInDirectory compares the partitions that a directory holds: all of it, but for how large those of coordinators' topics are. Several records
// that are written at about the same time share a batch, or not.
func sameTopicInDirectory(c *comparison, path, at string, k, s reflect.Value) {
	if strings.HasPrefix(k.FieldByName("Topic").String(), "__") {
		k, s = withoutSizes(k), withoutSizes(s)
	}
	c.fields(path, at, k, s)
}

// withoutSizes is a topic in a directory with 1 for every size that is not 0.
func withoutSizes(v reflect.Value) reflect.Value {
	topic := v.Interface().(kmsg.DescribeLogDirsResponseDirTopic)
	topic.Partitions = slices.Clone(topic.Partitions)
	for i := range topic.Partitions {
		topic.Partitions[i].Size = min(topic.Partitions[i].Size, 1)
		if topic.Topic == "__share_group_state" {
			topic.Partitions[i].Size = 0 // random topic IDs decide which partitions are used
		}
	}
	return reflect.ValueOf(&topic).Elem()
}

// recordBatch is a batch as it is compared: the header's fields, whether the checksum is right, and the records as they are.
type recordBatch struct {
	FirstOffset                  int64
	Length                       int32
	PartitionLeaderEpoch         int32
	Magic                        int8
	ValidCRC                     bool
	Attributes                   int16
	LastOffsetDelta              int32
	FirstTimestamp, MaxTimestamp int64
	ProducerID                   int64
	ProducerEpoch                int16
	FirstSequence, NumRecords    int32
	Records                      []byte
}

// logAppendTime is the bit of a batch's attributes that says who stamped it.
const logAppendTime = 1 << 3

// controlBatch is the bit of a batch's attributes that says that it holds markers.
const controlBatch = 1 << 5

// sameBatches compares the batches of two fetched partitions one by one. With log append time, the time is the broker's own.
func sameBatches(c *comparison, path, at string, k, s reflect.Value) {
	kb, kRest := splitBatches(k.Bytes())
	sb, sRest := splitBatches(s.Bytes())
	if !bytes.Equal(kRest, sRest) || len(kb) != len(sb) || k.IsNil() != s.IsNil() {
		c.differ(path, at, fmt.Sprintf("%d batches and %d bytes: %s", len(kb), len(kRest), show(k)), fmt.Sprintf("%d batches and %d bytes: %s", len(sb), len(sRest), show(s)))
		return
	}
	for i := range kb {
		if kb[i].Attributes&sb[i].Attributes&logAppendTime != 0 {
			sameInstant(c, path+".MaxTimestamp", at, reflect.ValueOf(kb[i].MaxTimestamp), reflect.ValueOf(sb[i].MaxTimestamp))
			kb[i].MaxTimestamp, sb[i].MaxTimestamp = 0, 0
		}
		// Markers have the time at which their coordinator wrote them.
		if kb[i].Attributes&sb[i].Attributes&controlBatch != 0 {
			sameInstant(c, path+".FirstTimestamp", at, reflect.ValueOf(kb[i].FirstTimestamp), reflect.ValueOf(sb[i].FirstTimestamp))
			sameInstant(c, path+".MaxTimestamp", at, reflect.ValueOf(kb[i].MaxTimestamp), reflect.ValueOf(sb[i].MaxTimestamp))
			kb[i].FirstTimestamp, sb[i].FirstTimestamp, kb[i].MaxTimestamp, sb[i].MaxTimestamp = 0, 0, 0, 0
		}
		producerID.equal(c, path+".ProducerID", at, reflect.ValueOf(kb[i].ProducerID), reflect.ValueOf(sb[i].ProducerID))
		kb[i].ProducerID, sb[i].ProducerID = 0, 0
		c.walk(path+".batch", at+".batch["+strconv.Itoa(i)+"]", reflect.ValueOf(kb[i]), reflect.ValueOf(sb[i]))
	}
}

// splitBatches gives the whole batches, and the beginning of one that the limits have cut.
func splitBatches(b []byte) (batches []recordBatch, rest []byte) {
	for len(b) >= 12 {
		size := int64(int32(binary.BigEndian.Uint32(b[8:]))) + 12
		if size < 61 || size > int64(len(b)) {
			break
		}
		one := b[:size]
		var parsed kmsg.RecordBatch
		if parsed.ReadFrom(one) != nil {
			break
		}
		b = b[size:]
		batches = append(batches, recordBatch{
			parsed.FirstOffset, parsed.Length, parsed.PartitionLeaderEpoch, parsed.Magic,
			crc32.Checksum(one[21:], crc32.MakeTable(crc32.Castagnoli)) == uint32(parsed.CRC),
			parsed.Attributes, parsed.LastOffsetDelta, parsed.FirstTimestamp, parsed.MaxTimestamp,
			parsed.ProducerID, parsed.ProducerEpoch, parsed.FirstSequence, parsed.NumRecords, bytes.Clone(parsed.Records),
		})
	}
	return batches, b
}
