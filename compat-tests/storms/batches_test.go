package storms

import (
	"bytes"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/compress"
	"sluice/protocol/record"
)

// ask is exchange for a version without tagged fields in the header.
func ask(conn net.Conn, frame []byte, response kmsg.Response) error {
	var body bytes.Buffer
	if err := exchange(conn, frame, &body); err != nil {
		return err
	}
	return response.ReadFrom(body.Bytes())
}

func TestHighlyCompressibleBatches(t *testing.T) {
	p := startNode(t, containerMiB)
	topic := createTopics(t, p, 1, 1)[0]
	for _, codec := range []compress.Codec{compress.Gzip, compress.Snappy, compress.Lz4, compress.Zstd} {
		t.Run(codec.String(), func(t *testing.T) {
			options := record.Unattributed()
			options.Codec = codec
			batch, err := record.NewBuilder(options).Add(record.Record{TimestampMs: time.Now().UnixMilli(), Value: make([]byte, 16<<20)}).Build()
			must(t, err)
			frame := frameOf(&kmsg.ProduceRequest{Version: 7, Acks: 1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{
				{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
			}})
			storm(t, p, containerMiB, 1000, func() error {
				conn, err := dial(p.Address)
				if err != nil {
					return err
				}
				defer conn.Close()
				response := &kmsg.ProduceResponse{Version: 7}
				if err := ask(conn, frame, response); err != nil {
					return err
				}
				return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
			})
		})
	}
}
