package redpanda

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schemas"
	kafkaclient "sluice/client"
	"sluice/client/offsets"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/protocol/topicpartition"
)

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// plainValue matches the value of a format that says nothing of its encoding.
var plainValue = regexp.MustCompile(`%v([^{]|$)`)

func topicProduce(ctx context.Context, in *invocation) error {
	key := in.flags.StringP("key", "k", "", "the key of each record that has none")
	headers := in.flags.StringArrayP("header", "H", nil, "a header, `KEY:VALUE`")
	partition := in.flags.Int32P("partition", "p", -1, "the partition; -1 chooses by key")
	format := in.flags.StringP("format", "f", `%v\n`, "the input's format")
	outputFormat := in.flags.StringP("output-format", "o", `Produced to partition %p at offset %o with timestamp %d.\n`, "what to print of each record")
	compression := in.flags.StringP("compression", "z", "snappy", "none, gzip, snappy, lz4 or zstd")
	tombstone := in.flags.BoolP("tombstone", "Z", false, "write an empty value as null")
	create := in.flags.Bool("allow-auto-topic-creation", false, "let the broker create the topic")
	schemaID := in.flags.String("schema-id", "", "encode each JSON value with this schema, or with the topic's latest if `ID` is topic")
	message := in.flags.String("schema-type", "", "the Protobuf message of that schema")
	c, err := in.parse()
	if err != nil {
		return err
	}
	codec, known := codecs[*compression]
	if in.flags.NArg() != 1 || !known {
		return errors.New("name one topic, and no other compression than none, gzip, snappy, lz4 or zstd")
	}
	template := kgo.Record{Topic: in.flags.Arg(0), Partition: *partition}
	if *key != "" {
		template.Key = []byte(*key)
	}
	for _, header := range *headers {
		name, value, err := splitPair(header)
		if err != nil {
			return err
		}
		template.Headers = append(template.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
	}
	encode := func(value []byte) ([]byte, error) { return value, nil }
	if *schemaID != "" {
		*format = plainValue.ReplaceAllString(*format, "%v{json}$1")
		encode, err = in.encoder(ctx, c, *schemaID, schemas.Choice{Subject: schemas.Value.Subject(template.Topic), Message: *message})
		if err != nil {
			return err
		}
	}
	input, inputErr := kgo.NewRecordReader(in.In, *format)
	printer, outputErr := kgo.NewRecordFormatter(*outputFormat)
	if err := cmp.Or(inputErr, outputErr); err != nil {
		return err
	}
	options := []kgo.Opt{kgo.ProducerBatchCompression(codec), kgo.RecordDeliveryTimeout(3 * timeout)}
	if *partition >= 0 {
		options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	if *create {
		options = append(options, kgo.AllowAutoTopicCreation())
	}
	client, err := in.connect(ctx, c, options...)
	if err != nil {
		return err
	}
	defer client.Close()
	return in.produceAll(ctx, client.Client, printer, func() (*kgo.Record, error) {
		r := new(template)
		r.Headers = slices.Clip(r.Headers) // the format may add some
		err := input.ReadRecordInto(r)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, fmt.Errorf("the input ends within a record of --format %q, which may lack its last delimiter", *format)
		}
		if err := cmp.Or(err, kafkaclient.CheckTimestamp(r.Timestamp)); err != nil {
			return nil, err
		}
		if len(r.Value) == 0 && *tombstone {
			r.Value = nil
			return r, nil
		}
		value, err := encode(append([]byte{}, r.Value...))
		r.Value = value
		return r, err
	})
}

// produceAll writes records until next fails, with io.EOF at the end, or a record is refused.
func (in *invocation) produceAll(ctx context.Context, client *kgo.Client, printer *kgo.RecordFormatter, next func() (*kgo.Record, error)) error {
	refused, refuse := context.WithCancelCause(ctx)
	defer refuse(nil)
	var pending sync.WaitGroup
	var err error
	for err == nil && refused.Err() == nil {
		var r *kgo.Record
		r, err = next()
		if err != nil {
			break
		}
		pending.Add(1)
		client.Produce(ctx, r, func(r *kgo.Record, err error) { // kgo calls these one at a time
			defer pending.Done()
			if err == nil {
				_, err = in.Out.Write(printer.AppendRecord(nil, r))
			}
			if err != nil {
				refuse(err)
			}
		})
	}
	pending.Wait()
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return errors.Join(context.Cause(refused), err)
}

func (in *invocation) encoder(ctx context.Context, c connection, id string, latest schemas.Choice) (func([]byte) ([]byte, error), error) {
	if !strings.EqualFold(id, "topic") {
		number, err := strconv.ParseUint(id, 10, 31)
		if err != nil || number == 0 {
			return nil, errors.New("--schema-id: want an ID, or topic")
		}
		latest.ID = int32(number)
	}
	registry, err := in.registry(c)
	if err != nil {
		return nil, err
	}
	encoder, err := schemas.NewCodec(registry).Encoder(ctx, latest)
	if err != nil {
		return nil, err
	}
	input := &schemas.Input{Warn: func(text string) { fmt.Fprintln(in.Err, "warning:", output.Clean(text)) }}
	return func(value []byte) ([]byte, error) { return encoder.EncodeNext(input, value) }, nil
}

// splitPair reads KEY=VALUE or KEY:VALUE.
func splitPair(pair string) (key, value string, _ error) {
	at := strings.IndexAny(pair, "=:")
	if at < 1 {
		return "", "", fmt.Errorf("%s: want KEY=VALUE or KEY:VALUE", pair)
	}
	return strings.TrimSpace(pair[:at]), strings.TrimSpace(pair[at+1:]), nil
}

func topicConsume(ctx context.Context, in *invocation) error {
	most := in.flags.IntP("num", "n", 0, "stop after this many records; 0 is no limit")
	from := in.flags.StringP("offset", "o", "start", "start, end, an offset, +N from the start, -N from the end, or :end to stop there")
	partitions := in.flags.Int32SliceP("partitions", "p", nil, "the partitions; by default all")
	format := in.flags.StringP("format", "f", "json", "json, or a format such as %v\\n")
	pretty := in.flags.Bool("pretty-print", true, "indent the JSON")
	committed := in.flags.Bool("read-committed", false, "leave out open and aborted transactions")
	c, err := in.parse()
	if err != nil {
		return err
	}
	if in.flags.NArg() == 0 {
		return errors.New("name at least one topic")
	}
	show, err := in.recordPrinter(*format, *pretty)
	if err != nil {
		return err
	}
	isolation, level := offsets.HighWatermark, kgo.ReadUncommitted()
	if *committed {
		isolation = offsets.LastStableOffset
		level = kgo.ReadCommitted()
	}
	client, err := in.connect(ctx, c, kgo.FetchIsolationLevel(level), kgo.KeepControlRecords()) // a marker may be the last offset
	if err != nil {
		return err
	}
	defer client.Close()
	selection := offsets.Selection{}
	for _, topic := range in.flags.Args() {
		selection[topic] = *partitions
	}
	bounded, cancel := client.Bound(ctx)
	defer cancel()
	ranges, err := offsets.Select(bounded, client.Client, selection, isolation)
	if err != nil {
		return err
	}
	untilEnd := *from == ":end"
	unread := map[topicpartition.Name]int64{} // the ends of the partitions that have yet to reach them
	for topic, logs := range ranges {
		for partition, log := range logs {
			start, err := startOffset(*from, log)
			if err != nil {
				return err
			}
			client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().At(start)}})
			if start < log.End {
				unread[topicpartition.Of(topic, partition)] = log.End
			}
		}
	}
	for shown := 0; !untilEnd || len(unread) > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			end := unread[topicpartition.Of(r.Topic, r.Partition)]
			if r.Offset+1 >= end {
				delete(unread, topicpartition.Of(r.Topic, r.Partition))
			}
			if r.Attrs.IsControl() || untilEnd && r.Offset >= end {
				continue
			}
			shown++
			kafkaclient.RepairTimestamp(r)
			if err := show(r); err != nil || shown == *most {
				return err
			}
		}
	}
	return nil
}

func startOffset(text string, log offsets.Range) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 63)
	switch {
	case text == "start", text == "oldest", text == ":end":
		return log.Start, nil
	case text == "end", text == "newest":
		return log.End, nil
	case err != nil:
		return 0, errors.New("--offset: want start, end, :end or a number; `sluice consume` takes times and ranges")
	case text[0] == '+':
		n += log.Start
	case text[0] == '-':
		n += log.End
	}
	return min(max(n, log.Start), log.End), nil
}

// shownRecord is a record in rpk's JSON.
type shownRecord struct {
	Topic     string        `json:"topic"`
	Key       string        `json:"key,omitempty"`
	Value     *string       `json:"value,omitempty"`
	Headers   []shownHeader `json:"headers,omitempty"`
	Timestamp int64         `json:"timestamp"`
	Partition int32         `json:"partition"`
	Offset    int64         `json:"offset"`
}

type shownHeader struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

func (in *invocation) recordPrinter(format string, pretty bool) (func(*kgo.Record) error, error) {
	if format != "json" {
		formatter, err := output.RecordFormatter(in.Out, format)
		return func(r *kgo.Record) error {
			_, err := in.Out.Write(formatter(nil, r))
			return err
		}, err
	}
	encoder := json.NewEncoder(output.ForRecords(in.Out))
	if pretty {
		encoder.SetIndent("", "  ")
	}
	return func(r *kgo.Record) error {
		shown := shownRecord{Topic: r.Topic, Key: string(r.Key), Timestamp: r.Timestamp.UnixMilli(), Partition: r.Partition, Offset: r.Offset}
		if r.Value != nil {
			shown.Value = new(string(r.Value))
		}
		for _, h := range r.Headers {
			shown.Headers = append(shown.Headers, shownHeader{h.Key, string(h.Value)})
		}
		return encoder.Encode(shown)
	}, nil
}
