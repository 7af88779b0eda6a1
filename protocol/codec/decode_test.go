package codec

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Null is an error where the schema has none, and a value where it has one. Compact and old encodings, lists, texts and bytes.
func TestDecode_Null(t *testing.T) {
	for _, test := range []struct {
		name    string
		request kmsg.Request
		version int16
		body    []byte
		ok      bool
	}{
		{"topics of DeleteTopics", kmsg.NewPtrDeleteTopicsRequest(), 1, []byte{0xff, 0xff, 0xff, 0xff, 0, 0, 0, 1}, false},
		{"topics of DeleteTopics, compact", kmsg.NewPtrDeleteTopicsRequest(), 4, []byte{0, 0, 0, 0, 1, 0}, false},
		{"topics of Metadata 0", kmsg.NewPtrMetadataRequest(), 0, []byte{0xff, 0xff, 0xff, 0xff}, false},
		{"topics of Metadata 1", kmsg.NewPtrMetadataRequest(), 1, []byte{0xff, 0xff, 0xff, 0xff}, true},
		{"topics of Metadata 9", kmsg.NewPtrMetadataRequest(), 9, []byte{0, 1, 0, 0, 0}, true},
		{"name in Metadata 9", kmsg.NewPtrMetadataRequest(), 9, []byte{2, 0, 0, 1, 0, 0, 0}, false},
		{"name in Metadata 12", kmsg.NewPtrMetadataRequest(), 12, append(append([]byte{2}, make([]byte, 16)...), 0, 0, 1, 0, 0), true},
		{"group of Heartbeat", kmsg.NewPtrHeartbeatRequest(), 0, []byte{0xff, 0xff, 0, 0, 0, 1, 0, 1, 'm'}, false},
		{"instance of Heartbeat", kmsg.NewPtrHeartbeatRequest(), 3, []byte{0, 1, 'g', 0, 0, 0, 1, 0, 1, 'm', 0xff, 0xff}, true},
		{"transactional id of Produce", kmsg.NewPtrProduceRequest(), 3, []byte{0xff, 0xff, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0}, true},
		{"topics of Produce", kmsg.NewPtrProduceRequest(), 3, []byte{0xff, 0xff, 0, 1, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.request.SetVersion(test.version)
			if err := DecodeRequest(test.request, test.body, anyResponse, nil); (err == nil) != test.ok {
				t.Errorf("error %v, want one: %v", err, !test.ok)
			}
		})
	}
}

func unlimited(int) bool { return true }

// V33: whatever a body claims to hold, decoding it allocates no more than the bound. Tried with every request in every version, and bodies
// that are empty elements all over, counts that cannot be, and noise.
func TestV33_DecodingIsBounded(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	bodies := map[string][]byte{
		"zeros":        make([]byte, 256<<10),
		"ones":         bytes.Repeat([]byte{1}, 256<<10),
		"twos":         bytes.Repeat([]byte{2}, 256<<10),
		"huge count":   append([]byte{0x7f, 0xff, 0xff, 0xff}, make([]byte, 60)...),
		"huge compact": append([]byte{0xff, 0xff, 0xff, 0xff, 0x0f}, make([]byte, 60)...),
		"exact count":  append([]byte{0, 3, 0xff, 0xfc}, make([]byte, 256<<10-4)...),
		"noise":        noise(random, 64<<10),
	}
	var before, after runtime.MemStats
	eachRequestVersion(func(request kmsg.Request, name string) {
		for kind, body := range bodies {
			if len(body) > 1000 && request.GetVersion() != 0 && request.GetVersion() != request.MaxVersion() {
				continue // the large ones take time
			}
			fresh := kmsg.RequestForKey(request.Key())
			fresh.SetVersion(request.GetVersion())
			layoutOf(fresh)
			runtime.ReadMemStats(&before)
			DecodeRequest(fresh, body, anyResponse, unlimited)
			runtime.ReadMemStats(&after)
			// kmsg's maps for tagged fields grow by doubling, which allocates about twice what is kept.
			if spent, bound := int(after.TotalAlloc-before.TotalAlloc), 2*(decodedBase+decodedPerByte*len(body)); spent > bound {
				t.Errorf("%s, %s: decoding %d bytes allocated %d", name, kind, len(body), spent)
			}
		}
	})
}

func noise(random *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(random.Uint32())
	}
	return b
}

// A large honest request is decoded as ever.
func TestDecode_LargeHonestRequest(t *testing.T) {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.SetVersion(9)
	for i := range 50 {
		topic := kmsg.NewOffsetCommitRequestTopic()
		topic.Topic = fmt.Sprint("topic-", i)
		for p := range int32(1000) {
			partition := kmsg.NewOffsetCommitRequestTopicPartition()
			partition.Partition, partition.Offset = p, int64(p)
			topic.Partitions = append(topic.Partitions, partition)
		}
		request.Topics = append(request.Topics, topic)
	}
	body := request.AppendTo(nil)
	got := kmsg.NewPtrOffsetCommitRequest()
	got.SetVersion(9)
	if err := DecodeRequest(got, body, anyResponse, unlimited); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got.Topics[49].Partitions[999], request.Topics[49].Partitions[999]) {
		t.Error("decoded something else")
	}
}

const anyResponse = 1 << 60

func TestDecodeRequest_CountsTheResults(t *testing.T) {
	topics := []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: make([]int32, 10)}}
	batches := []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: make([]int8, 1000)}}
	for request, want := range map[kmsg.Request]int64{
		&kmsg.OffsetFetchRequest{Version: 1, Group: "not counted", Topics: topics}: ElementBytes + 10*(ElementBytes+int64(len("orders"))),
		&kmsg.DescribeGroupsRequest{Groups: []string{"a", "b"}}:                    2 * ElementBytes,
		&kmsg.ShareAcknowledgeRequest{Version: 1, Topics: []kmsg.ShareAcknowledgeRequestTopic{
			{Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: batches}}},
		}}: 3 * ElementBytes,
	} {
		body := request.AppendTo(nil)
		if below, at := DecodeRequest(request, body, want-1, nil), DecodeRequest(request, body, want, nil); below == nil || at != nil {
			t.Errorf("%T: %v below %d bytes, and %v with them", request, below, want, at)
		}
	}
}

func TestDecodeRequest_LimitsAndChargesTheMemory(t *testing.T) {
	named := func(n, nameBytes int) kmsg.Request {
		return &kmsg.DescribeGroupsRequest{Version: 5, Groups: slices.Repeat([]string{strings.Repeat("g", nameBytes)}, n)}
	}
	for name, test := range map[string]struct {
		request          kmsg.Request
		room             bool
		charged, decoded bool
	}{
		"a small body":               {named(30_000, 0), false, false, true},
		"a small estimate":           {named(2, 30_000), false, false, true},
		"a large estimate":           {named(10, 30_000), true, true, true},
		"a large one without room":   {named(10, 30_000), false, true, false},
		"an estimate over the limit": {named(100_000, 0), true, false, false},
	} {
		charged := false
		err := DecodeRequest(named(0, 0), test.request.AppendTo(nil), anyResponse, func(int) bool {
			charged = true
			return test.room
		})
		if charged != test.charged || (err == nil) != test.decoded {
			t.Errorf("%s: charged is %v, and the error %v", name, charged, err)
		}
	}
}
