package storms

import (
	"fmt"
	"io"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type byteCounter int

func (b *byteCounter) Write(p []byte) (int, error) {
	*b += byteCounter(len(p))
	return len(p), nil
}

// asking returns a client that expects a response of at least leastBytes. Like a Kafka client, it
// connects again if the broker closes the connection.
func asking(address string, request kmsg.Request, leastBytes int) func() error {
	frame := frameOf(request)
	attempt := func(body io.Writer) error {
		conn, err := dial(address)
		if err != nil {
			return err
		}
		defer conn.Close()
		return exchange(conn, frame, body)
	}
	return func() (err error) {
		for range 10 {
			var size byteCounter
			err = attempt(&size)
			if err == nil && int(size) < leastBytes {
				return fmt.Errorf("a response of only %d bytes", size)
			}
			if err == nil {
				break
			}
		}
		return err
	}
}

func TestResponses(t *testing.T) {
	const topics, partitions = 200, 100
	p := startNode(t, containerMiB)
	byName, configs := &kmsg.MetadataRequest{Version: 12}, &kmsg.DescribeConfigsRequest{Version: 4, IncludeSynonyms: true}
	var offsets kadm.Offsets
	for _, name := range createTopics(t, p, topics, partitions) {
		byName.Topics = append(byName.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		configs.Resources = append(configs.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		for index := range int32(partitions) {
			offsets.AddOffset(name, index, 0, -1)
		}
	}
	must(t, kadm.NewClient(newClient(t, p.Address)).CommitAllOffsets(t.Context(), "g", offsets))

	for _, test := range []struct {
		name    string
		clients int
		request kmsg.Request
	}{
		{"all topics", 3000, &kmsg.MetadataRequest{Version: 12}},
		{"topics by name", 1000, byName},
		{"configs", 500, configs},
		{"log directories", 500, &kmsg.DescribeLogDirsRequest{Version: 4}},
		{"offsets", 500, &kmsg.OffsetFetchRequest{Version: 7, Group: "g"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			storm(t, p, containerMiB, test.clients, asking(p.Address, test.request, 10*topics*partitions))
		})
	}
	t.Run("beside clients that never read", func(t *testing.T) {
		for range 50 {
			conn, err := dial(p.Address)
			must(t, err)
			t.Cleanup(func() { conn.Close() })
			for range 20 { // more than the socket's buffers hold
				_, err = conn.Write(frameOf(&kmsg.MetadataRequest{Version: 1}))
				must(t, err)
			}
		}
		storm(t, p, containerMiB, 500, asking(p.Address, byName, 10*topics*partitions))
	})
}
