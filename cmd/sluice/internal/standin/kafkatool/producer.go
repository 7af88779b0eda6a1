package kafkatool

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/textfile"
)

// producerFlags maps the console producer's numeric flags to the properties that they set. A later
// row overrides an earlier one.
var producerFlags = []struct{ flag, property string }{
	{"batch-size", "batch.size"}, {"max-partition-memory-bytes", "batch.size"}, {"timeout", "linger.ms"},
	{"max-block-ms", "max.block.ms"}, {"max-memory-bytes", "buffer.memory"}, {"message-send-max-retries", "retries"},
	{"metadata-expiry-ms", "metadata.max.age.ms"}, {"request-timeout-ms", "request.timeout.ms"},
	{"retry-backoff-ms", "retry.backoff.ms"}, {"socket-buffer-size", "send.buffer.bytes"},
}

const (
	lineReaderClass = "org.apache.kafka.tools.LineMessageReader"
	// defaultBatchBytes keeps a batch of several records below a default topic's max.message.bytes.
	defaultBatchBytes = 1_000_000
	recordOverhead    = 32 // the most that a record adds to its key, value and headers
	headerOverhead    = 10
)

func consoleProducer(ctx context.Context, in *invocation) error {
	f, conn := in.flags, in.connectionFlags("", "")
	topic := f.String("topic", "", "the topic to write to")
	codecName := f.String("compression-codec", "", "none, gzip, snappy, lz4 or zstd")
	f.Lookup("compression-codec").NoOptDefVal = "gzip"
	synchronous := f.Bool("sync", false, "wait for each record's acknowledgement")
	for _, p := range producerFlags {
		f.Uint64(p.flag, 0, "sets "+p.property)
	}
	acks := f.String("request-required-acks", "", "all, 1 or 0")
	reader := f.String("line-reader", lineReaderClass, "only the default `CLASS` is supported")
	readerFile := f.String("reader-config", "", "a `FILE` of reader properties")
	readerProperties := f.StringArray("reader-property", nil, "how to split a line, `KEY=VALUE`, such as parse.key=true")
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
	if *reader != lineReaderClass {
		return fmt.Errorf("--line-reader %s: Java classes cannot be loaded; want %s", *reader, lineReaderClass)
	}
	conn.override("compression.type", *codecName)
	conn.override("acks", *acks)
	for _, p := range producerFlags {
		if f.Changed(p.flag) {
			conn.override(p.property, f.Lookup(p.flag).Value.String())
		}
	}
	s, fileErr := conn.properties()
	producer, producerErr := takeProducer(s, conn, *topic)
	format, formatErr := in.newLineFormat(*readerFile, *readerProperties)
	if err := cmp.Or(fileErr, producerErr, formatErr); err != nil {
		return err
	}
	if s["transactional.id"] != "" {
		return errors.New("transactional.id is set, but the console producer writes no transactions")
	}
	c, err := conn.open(ctx, s, producer.options...)
	if err != nil {
		return err
	}
	defer c.Close()
	readErr, writeErr := in.produceLines(ctx, c, format, producer, *synchronous)
	return cmp.Or(c.Refused("write to the topic "+*topic, writeErr, ""), readErr)
}

// produceLines stops at the first delivery failure. Lines before a malformed one are delivered.
//
// kgo has one limit for a record and for a batch. So that a large max.request.size does not gather
// small records into a batch that the topic refuses, the loop flushes after each batch's worth.
func (in *invocation) produceLines(ctx context.Context, c *connect.Client, format lineFormat, p producerSettings, synchronous bool) (readErr, writeErr error) {
	producing, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	producer := c.Producer()
	var unflushed int64
	flush := func() {
		flushing, cancel := c.Bound(producing)
		defer cancel()
		if err := c.Flush(flushing); err != nil {
			fail(err)
		}
		unflushed = 0
	}
	readErr = in.readRecords(format, int(p.maxBytes), func(r *kgo.Record) bool {
		size := recordSize(r)
		if unflushed+size > cmp.Or(p.batchBytes, defaultBatchBytes) {
			flush()
		}
		unflushed += size
		producer.Produce(producing, r, func(_ *kgo.Record, err error) {
			if err != nil {
				fail(err)
			}
		})
		if synchronous {
			flush()
		}
		return producing.Err() == nil
	})
	flush()
	return readErr, context.Cause(producing)
}

func recordSize(r *kgo.Record) int64 {
	size := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return int64(size)
}

// readRecords yields each line of standard input until yield returns false.
func (in *invocation) readRecords(format lineFormat, maxBytes int, yield func(*kgo.Record) bool) error {
	prompt := output.IsTerminal(in.In) && output.IsTerminal(in.Out)
	lines := bufio.NewScanner(textfile.NewReader(in.In))
	lines.Buffer(nil, maxBytes)
	for number := 1; ; number++ {
		if prompt {
			in.printf(">")
		}
		if !lines.Scan() && lines.Err() == nil {
			return nil
		}
		record, err := format.parse(lines.Text())
		if errors.Is(lines.Err(), bufio.ErrTooLong) {
			return fmt.Errorf("line %d is longer than %d bytes: raise the property max.request.size", number, maxBytes)
		} else if err := cmp.Or(lines.Err(), err); err != nil {
			return fmt.Errorf("line %d: %w", number, err)
		}
		if !yield(record) {
			return nil
		}
	}
}
