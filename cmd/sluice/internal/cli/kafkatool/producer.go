package kafkatool

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/textfile"
)

const (
	maxRecordBytes   = 1 << 20  // Kafka's max.request.size
	maxBufferedBytes = 32 << 20 // Kafka's buffer.memory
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

func consoleProducer(ctx context.Context, in *invocation) error {
	conn := in.connectionFlags("", "")
	topic := in.flags.String("topic", "", "the topic to write to")
	codecName := in.flags.String("compression-codec", "", "none, gzip, snappy, lz4 or zstd")
	in.flags.Lookup("compression-codec").NoOptDefVal = "gzip"
	synchronous := in.flags.Bool("sync", false, "wait for each record's acknowledgement")
	in.flags.Uint32("batch-size", 0, "no effect, like batch.size")
	in.flags.Uint64("timeout", 0, "no effect, like linger.ms")
	acks := in.flags.String("request-required-acks", "", "all, 1 or 0")
	readerProperties := in.flags.StringArray("reader-property", nil, "how to split a line, `KEY=VALUE`, such as parse.key=true")
	in.alias("reader-property", "property")
	in.alias("bootstrap-server", "broker-list")
	in.alias("command-config", "producer.config")
	in.alias("command-property", "producer-property")
	if err := in.parse(); err != nil {
		return err
	}
	if *topic == "" {
		return errNoTopic
	}
	conn.override("compression.type", *codecName)
	conn.override("acks", *acks)
	s, fileErr := conn.properties()
	codec, codecErr := takeChoice(s, "compression.type", "none", codecs)
	options, acksErr := takeChoice(s, "acks", "all", acksOptions)
	partitioner, partitionerErr := takePartitioner(s)
	format, formatErr := newLineFormat(*readerProperties)
	if err := cmp.Or(fileErr, codecErr, acksErr, partitionerErr, formatErr); err != nil {
		return err
	}
	options = slices.Concat(options, partitioner)
	c, err := conn.open(ctx, s, append(options, kgo.DefaultProduceTopic(*topic), kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(codec),
		kgo.ProducerBatchMaxBytes(maxRecordBytes), kgo.MaxBufferedBytes(maxBufferedBytes), kgo.RecordDeliveryTimeout(defaultTimeout))...)
	if err != nil {
		return err
	}
	defer c.Close()

	// The first delivery failure stops the input. Lines before a malformed one are still delivered.
	producing, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	producer := c.Producer()
	readErr := in.readRecords(format, func(r *kgo.Record) bool {
		producer.Produce(producing, r, func(_ *kgo.Record, err error) {
			if err != nil {
				fail(err)
			}
		})
		if *synchronous {
			_ = c.Flush(producing) // fails only if producing has ended
		}
		return producing.Err() == nil
	})
	flushing, cancel := c.Bound(ctx)
	defer cancel()
	flushErr := c.Flush(flushing)
	return cmp.Or(c.Refused("write to the topic "+*topic, cmp.Or(context.Cause(producing), flushErr), ""), readErr)
}

func takePartitioner(s settings) ([]kgo.Opt, error) {
	const roundRobin = "org.apache.kafka.clients.producer.RoundRobinPartitioner"
	switch class := s.take("partitioner.class", ""); class {
	case "":
		return nil, nil
	case roundRobin:
		return []kgo.Opt{kgo.RecordPartitioner(kgo.RoundRobinPartitioner())}, nil
	default:
		return nil, fmt.Errorf("partitioner.class=%s: Java classes cannot be loaded; want %s", class, roundRobin)
	}
}

// readRecords yields each line of standard input until yield returns false.
func (in *invocation) readRecords(format lineFormat, yield func(*kgo.Record) bool) error {
	prompt := output.IsTerminal(in.In) && output.IsTerminal(in.Out)
	lines := bufio.NewScanner(textfile.NewReader(in.In))
	lines.Buffer(nil, maxRecordBytes)
	for number := 1; ; number++ {
		if prompt {
			in.printf(">")
		}
		if !lines.Scan() && lines.Err() == nil {
			return nil
		}
		record, err := format.parse(lines.Text())
		if errors.Is(lines.Err(), bufio.ErrTooLong) {
			return fmt.Errorf("line %d is longer than %d bytes: use `sluice produce`", number, maxRecordBytes)
		} else if err := cmp.Or(lines.Err(), err); err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
		if !yield(record) {
			return nil
		}
	}
}

// lineFormat holds the properties of Kafka's LineMessageReader.
type lineFormat struct {
	hasKey, hasHeaders, hasNull, lenient bool

	keyEnd, headersEnd, headerSeparator, headerKeyEnd, null string
}

func newLineFormat(pairs []string) (lineFormat, error) {
	values, err := parsePairs(pairs)
	s := settings(values)
	_, hasNull := s["null.marker"]
	f := lineFormat{
		hasKey: s.takeBool("parse.key", false), keyEnd: s.take("key.separator", "\t"),
		hasHeaders: s.takeBool("parse.headers", false), headersEnd: s.take("headers.delimiter", "\t"),
		headerSeparator: s.take("headers.separator", ","), headerKeyEnd: s.take("headers.key.separator", ":"),
		hasNull: hasNull, null: s.take("null.marker", ""), lenient: s.takeBool("ignore.error", false),
	}
	return f, cmp.Or(err, s.rejectRest())
}

func (f lineFormat) parse(line string) (*kgo.Record, error) {
	headers, line, headersErr := f.cut(f.hasHeaders, line, f.headersEnd, "headers delimiter")
	key, line, keyErr := f.cut(f.hasKey, line, f.keyEnd, "key separator")
	r := &kgo.Record{Key: key, Value: f.bytes(line)}
	if err := cmp.Or(headersErr, keyErr); err != nil || headers == nil {
		return r, err
	}
	for text := range strings.SplitSeq(string(headers), f.headerSeparator) {
		if len(r.Headers) == connect.MaxHeaders {
			return nil, connect.ErrTooManyHeaders
		}
		name, value, found := strings.Cut(text, f.headerKeyEnd)
		header := kgo.RecordHeader{Key: name}
		if found {
			header.Value = f.bytes(value)
		} else if !f.lenient {
			return nil, fmt.Errorf("no header key separator %q found", f.headerKeyEnd)
		}
		r.Headers = append(r.Headers, header)
	}
	return r, nil
}

// cut removes an optional leading field from line.
func (f lineFormat) cut(enabled bool, line, end, endName string) (field []byte, rest string, err error) {
	switch text, rest, found := strings.Cut(line, end); {
	case enabled && found:
		return f.bytes(text), rest, nil
	case enabled && !f.lenient:
		return nil, line, fmt.Errorf("no %s %q found", endName, end)
	}
	return nil, line, nil
}

func (f lineFormat) bytes(text string) []byte {
	if f.hasNull && text == f.null {
		return nil
	}
	return []byte(text)
}
