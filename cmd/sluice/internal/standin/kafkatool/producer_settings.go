package kafkatool

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The defaults of the Java producer.
const (
	javaRequestBytes    = 1 << 20  // max.request.size
	javaBufferBytes     = 32 << 20 // buffer.memory
	javaBatchBytes      = 16 << 10 // batch.size
	javaLingerMs        = 5
	javaDeliveryTimeout = 2 * time.Minute
)

const (
	maxRequestBytes = 512 << 20 // caps max.request.size
	batchOverhead   = 512       // covers a batch's header and a small key; also kgo's smallest batch limit
)

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

var acksOptions = map[string][]kgo.Opt{
	"all": nil, "-1": nil,
	"1": {kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()},
	"0": {kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite()},
}

// producerSettings are the Java producer's properties that change a result.
type producerSettings struct {
	options            []kgo.Opt
	maxBytes           int64 // of a record
	batchBytes         int64 // 0 unless batch.size is set
	transactionTimeout time.Duration
}

// takeProducer consumes the properties. max.block.ms becomes the connection's timeout.
func takeProducer(s settings, conn *connection, topic string) (producerSettings, error) {
	codec, codecErr := takeChoice(s, "compression.type", "none", codecs)
	acks, acksErr := takeChoice(s, "acks", "all", acksOptions)
	partitioner, partitionerErr := takePartitioner(s)
	err := cmp.Or(codecErr, acksErr, partitionerErr)
	count := func(key string, fallback int64) int64 {
		n, countErr := s.takeCount(key, fallback)
		err = cmp.Or(err, countErr)
		return n
	}
	conn.timeout = milliseconds(count("max.block.ms", defaultTimeout.Milliseconds()))
	p := producerSettings{
		maxBytes:           min(max(count("max.request.size", javaRequestBytes), batchOverhead), maxRequestBytes),
		batchBytes:         count("batch.size", 0),
		transactionTimeout: milliseconds(count("transaction.timeout.ms", defaultTimeout.Milliseconds())),
	}
	p.options = slices.Concat(acks, partitioner, []kgo.Opt{
		kgo.DefaultProduceTopic(topic), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(codec),
		kgo.ProducerBatchMaxBytes(int32(p.maxBytes)), kgo.BrokerMaxWriteBytes(2 * maxRequestBytes),
		kgo.MaxBufferedBytes(int(min(max(count("buffer.memory", javaBufferBytes), p.maxBytes), math.MaxInt32))),
		kgo.ProducerLinger(min(milliseconds(count("linger.ms", javaLingerMs)), time.Minute)), // kgo's bounds
		kgo.RecordDeliveryTimeout(max(milliseconds(count("delivery.timeout.ms", javaDeliveryTimeout.Milliseconds())), time.Second)),
	})
	if !s.takeBool("enable.idempotence", true) {
		p.options = append(p.options, kgo.DisableIdempotentWrite())
	}
	return p, err
}

func takePartitioner(s settings) ([]kgo.Opt, error) {
	const roundRobin = "org.apache.kafka.clients.producer.RoundRobinPartitioner"
	switch class := s.take("partitioner.class", ""); {
	case class == roundRobin:
		return []kgo.Opt{kgo.RecordPartitioner(kgo.RoundRobinPartitioner())}, nil
	case class != "":
		return nil, fmt.Errorf("partitioner.class=%s: Java classes cannot be loaded; want %s", class, roundRobin)
	case s.takeBool("partitioner.ignore.keys", false):
		return []kgo.Opt{kgo.RecordPartitioner(kgo.UniformBytesPartitioner(javaBatchBytes, true, false, nil))}, nil
	}
	return nil, nil
}
