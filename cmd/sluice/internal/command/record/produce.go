package record

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/pipeline"
	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schemas"
	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/schema"
	"sluice/internal/memory"
	"sluice/internal/units"
)

// producing are the flags that produce and perf produce share.
type producing struct {
	compression string
	acks        string
}

func (p *producing) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVarP(&p.compression, "compression", "z", "none", "compression `CODEC`: none, gzip, snappy, lz4 or zstd")
	flags.StringVar(&p.acks, "acks", "all", "wait until `N` replicas have a record: all, 1 or 0")
	_ = cmd.RegisterFlagCompletionFunc("compression", cobra.FixedCompletions([]string{"none", "gzip", "snappy", "lz4", "zstd"}, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

// retryInterval is the minimum interval between retries, each of which refreshes metadata first.
const retryInterval = 250 * time.Millisecond

// options returns the producer options. Retries end after two thirds of timeout, so that the user
// sees the broker's error rather than a timeout. By default that still outlasts a leader failover.
func (p *producing) options(timeout time.Duration) ([]kgo.Opt, error) {
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	codec, ok := codecs[p.compression]
	if !ok {
		return nil, exit.Usagef("--compression %s: want none, gzip, snappy, lz4 or zstd", p.compression)
	}
	options := []kgo.Opt{kgo.ProducerBatchCompression(codec), kgo.RecordRetries(int(timeout * 2 / 3 / retryInterval))}
	switch p.acks {
	case "all", "-1":
	case "1":
		options = append(options, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		options = append(options, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	default:
		return nil, exit.Usagef("--acks %s: want all, 1 or 0", p.acks)
	}
	return options, nil
}

// produceFlags holds the flags of produce.
type produceFlags struct {
	connect.Options
	producing
	in        inputOptions
	samples   sampleFlags
	encoding  schema.EncodeFlags
	form, key string
	delimiter string
	headers   []string
	partition int32
	keys      pipeline.Partitioner
	rate      float64

	allowExpired bool
}

// NewProduceCommand is `sluice produce`.
func NewProduceCommand() *cobra.Command {
	var o produceFlags
	cmd := &cobra.Command{
		Use:   "produce TOPIC [VALUE...]",
		Short: "Write records to a topic",
		Long: `Write records to a topic: each VALUE, or each line of the standard input. The command succeeds when
the broker has acknowledged all of them. A topic that does not exist is created if the broker allows
it (auto.create.topics.enable).

Lines end with LF or CRLF. A byte order mark is dropped, and UTF-16 is converted to UTF-8; --raw
turns this off. With --input whole, all of the input is one value, byte for byte.

With --input json each line is an object as "consume -o json" prints it: key, value (or keyBase64,
valueBase64), headers and timestamp are used; topic and offset are ignored; partition only with
--keep-partition. A key or value that is not a string is written as JSON text. A timestamp is RFC
3339 or milliseconds since 1970.

With --input csv the first row names the columns. If they are "value" and others of "consume -o csv",
each row is a record. Otherwise each row becomes a JSON object. Its cells are strings, unless the
schema or --json-columns gives them another type. Where the file fits both forms or several
delimiters, --rows and --delimiter decide.

--format parses the input with a layout: %k key, %v value, %h{%k=%v } headers, %p partition, %d
timestamp, and the size prefixes %K, %V, %H. Other text, including \t and \n, is matched literally.

` + sampleHelp + `

` + schema.EncodeHelp,
		Example: `  sluice produce greetings hello
  sluice produce orders --key 42 --header source=shop '{"total":12}'
  sluice produce orders --key-separator : < orders.txt
  sluice produce orders --format '%k\t%v\n' < orders.tsv
  sluice produce orders --input csv --key-column id --json-columns total < orders.csv
  sluice produce orders --value-schema latest '{"id":42,"total":12.5}'
  sluice produce orders --sample 1000 --rate 10
  sluice produce images --key logo --input whole < logo.png
  sluice consume orders --until-end -o json > orders.jsonl
  sluice produce orders --input json --keep-partition --compression zstd < orders.jsonl`,
		Args:              exit.Args(cobra.MinimumNArgs(1)),
		ValidArgsFunction: firstTopic(&o.Flags),
		RunE:              func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0], args[1:]) },
	}
	flags := cmd.Flags()
	flags.StringVarP(&o.key, "key", "k", "", "the `KEY` of records that have none")
	flags.StringArrayVarP(&o.headers, "header", "H", nil, "give each record a header, `KEY=VALUE`; may be given several times")
	flags.Int32VarP(&o.partition, "partition", "p", -1, "write to partition `N`; -1 hashes the key")
	flags.Var(&o.keys, "partitioner", "hash keys as `CLIENT` does: java (the default), librdkafka or sarama")
	flags.StringVarP(&o.form, "input", "i", "lines", "input `FORM`: lines, json, csv, or whole for one record")
	flags.StringVarP(&o.in.separator, "key-separator", "K", "", "the key of each line ends at the first `TEXT`")
	flags.StringVarP(&o.in.layout, "format", "f", "", "parse the input with `LAYOUT`")
	flags.BoolVarP(&o.in.tombstones, "tombstones", "Z", false, "an empty value is null, which deletes its key from a compacted topic")
	flags.BoolVar(&o.in.raw, "raw", false, "keep the input byte-exact: only LF ends a line, and nothing is decoded")
	flags.BoolVar(&o.in.keepPartition, "keep-partition", false, "write each record to the partition that its JSON or CSV names")
	flags.StringVar(&o.in.table.KeyColumn, "key-column", "", "the key is the cell in the CSV's column `NAME`")
	flags.StringSliceVar(&o.in.table.JSONColumns, "json-columns", nil, "the cells in the CSV's columns `NAMES` are JSON, such as numbers")
	flags.StringVar(&o.delimiter, "delimiter", "", "the `CHARACTER` between the CSV's cells, or tab")
	flags.StringVar((*string)(&o.in.table.Rows), "rows", "", "the `FORM` of the CSV's rows: records, or objects to write each as JSON")
	flags.Float64Var(&o.rate, "rate", 0, rateUsage)
	flags.BoolVar(&o.allowExpired, "allow-expired", false, allowExpiredUsage)
	o.samples.add(cmd)
	o.producing.add(cmd)
	o.AddTo(cmd)
	o.encoding.Add(cmd)
	return cmd
}

// check also completes the input's options.
func (o *produceFlags) check(cmd *cobra.Command, values []string) error {
	o.in.json = o.form == "json"
	o.in.csv = o.form == "csv"
	o.in.whole = o.form == "whole"
	o.in.table.Warn = func(text string) { warn(cmd.ErrOrStderr(), text) }
	parses := o.form != "lines" || o.in.layout != "" || o.in.separator != ""
	switch {
	case o.partition < -1:
		return exit.Usagef("--partition %d: want 0 or more, or -1", o.partition)
	case o.form != "lines" && !o.in.json && !o.in.csv && !o.in.whole:
		return exit.Usagef("--input %s: want lines, json, csv or whole", o.form)
	case len(values) > 0 && parses:
		return exit.Usagef("--input, --format and --key-separator apply to standard input, not to VALUE arguments")
	case o.samples.count > 0 && (parses || len(values) > 0):
		return exit.Usagef("--sample generates the records, so it takes no VALUE, --input, --format or --key-separator")
	}
	return cmp.Or(o.in.setDelimiter(o.delimiter), o.in.check(), o.samples.check(cmd), checkRate(o.rate))
}

// openSource returns the records of the command, and their encoder.
func (o *produceFlags) openSource(cmd *cobra.Command, topic string, values []string, input io.Reader) (source, *schema.Encoder, error) {
	if o.samples.count > 0 {
		return o.openSamples(cmd, topic)
	}
	encoder, err := o.encoding.Open(cmd.Context(), &o.Flags, topic, o.in.json || o.in.csv)
	if err != nil {
		return nil, nil, err
	}
	o.in.keyIsJSON = o.encoding.Encodes(schemas.Key)
	o.in.valueIsJSON = o.encoding.Encodes(schemas.Value)
	if len(values) > 0 {
		if file, err := os.Stat(values[0]); err == nil && file.Mode().IsRegular() {
			warn(cmd.ErrOrStderr(), fmt.Sprintf("the record's value is the text %q; to write that file's lines, give it as the standard input", values[0]))
		}
		return o.in.values(values), encoder, nil
	}
	if o.in.csv {
		var keyErr, valueErr error
		o.in.table.KeySchema, keyErr = encoder.Outline(schemas.Key)
		o.in.table.ValueSchema, valueErr = encoder.Outline(schemas.Value)
		if err := cmp.Or(keyErr, valueErr); err != nil {
			return nil, nil, err
		}
	}
	if output.IsTerminal(cmd.InOrStdin()) && output.IsTerminal(cmd.ErrOrStderr()) {
		fmt.Fprintln(cmd.ErrOrStderr(), "each line is a record; Ctrl-D ends the input") //nolint:errcheck // a hint
	}
	next, err := o.in.open(input)
	return next, encoder, err
}

func (o *produceFlags) run(cmd *cobra.Command, topic string, values []string) error {
	defer runtime.KeepAlive(make([]byte, memory.BallastBytes))
	options, optionsErr := o.options(o.Timeout)
	every, headersErr := parseHeaders(o.headers)
	if err := cmp.Or(optionsErr, o.check(cmd, values), headersErr); err != nil {
		return err
	}
	input := &interruptible{from: cmd.InOrStdin()}
	next, encoder, err := o.openSource(cmd, topic, values, input)
	if err != nil {
		return err
	}
	partitioner := &pipeline.Placer{Keys: o.keys}
	var largest atomic.Int32
	largest.Store(batchBytesDefault)
	options = append(options, kgo.AllowAutoTopicCreation(), kgo.UnknownTopicRetries(3), kgo.RecordPartitioner(partitioner),
		kgo.ProducerBatchMaxBytesFn(func(string) int32 { return largest.Load() }), kgo.MaxBufferedBytes(4*batchBytesMost))
	c, err := o.Open(cmd.Context(), options...)
	if err != nil {
		return err
	}
	defer c.Close()
	configs, limit := DescribeTarget(cmd.Context(), c, topic)
	largest.Store(limit)
	encoder.UseConfigs(configs)
	number := 0 // of the record being prepared
	encoder.Warn = func(text string) { warn(cmd.ErrOrStderr(), fmt.Sprintf("record %d: %s", number, text)) }
	keyed, timestamps := cmd.Flags().Changed("key"), &timestampCheck{warnings: cmd.ErrOrStderr(), configs: configs, allowExpired: o.allowExpired, began: time.Now()}
	timestamps.create = func() map[string]string { return autoCreate(cmd.Context(), c, topic) }
	placed := o.keys != "" || o.partition >= 0 // or the user has been warned
	prepare := func(record recordjson.Decoded) error {
		number++
		record.Topic = topic
		if keyed && record.Key == nil {
			record.Key = []byte(o.key)
		}
		if record.DropsPartition && record.Key != nil && !placed {
			placed = true
			warn(cmd.ErrOrStderr(), "the input names partitions, but its keys are hashed again and may move: give --keep-partition or --partitioner")
		}
		if record.Partition < 0 {
			record.Partition = o.partition
		}
		record.Headers = append(record.Headers, every...)
		if err := timestamps.check(record.Record); err != nil {
			return err
		}
		return encoder.Encode(cmd.Context(), record)
	}
	err = send(cmd, c, input, paced(next, o.rate, input), prepare, &o.Format, topic)
	if missing := partitioner.Missing(); err != nil && missing != nil {
		return exit.With(exit.NotFound, fmt.Errorf("the topic %s has no partition %d, only 0 to %d: records before that one may have been written", topic, missing.Partition, missing.Of-1))
	}
	return err
}

const allowExpiredUsage = "also write the records that are older than the topic's retention, which it soon deletes"

// timestampCheck looks at the timestamps that the input gives its records.
type timestampCheck struct {
	warnings     io.Writer
	configs      map[string]string        // of the topic; nil if it is missing or hidden
	create       func() map[string]string // creates a missing topic, and returns its configs; nil once called
	allowExpired bool
	began        time.Time // a record that expires during a long run must not end it
	warned       bool
}

func (t *timestampCheck) check(r *kgo.Record) error {
	if r.Timestamp.IsZero() {
		return nil
	}
	if err := client.CheckTimestamp(r.Timestamp); err != nil {
		return err
	}
	if t.configs == nil && t.create != nil { // or a new topic would delete old records unnoticed
		t.configs, t.create = t.create(), nil
	}
	if err := client.CheckExpiry(r.Topic, t.configs, t.began.Sub(r.Timestamp)); err != nil && !t.allowExpired {
		return fmt.Errorf("%w; raise the retention, remove the timestamps, or give --allow-expired", err)
	}
	if t.warned {
		return nil
	}
	if warning := client.ExpiryWarning(r.Topic, t.configs, time.Since(r.Timestamp)); warning != "" {
		t.warned = true
		warn(t.warnings, warning)
	}
	return nil
}

// writtenRecord is the JSON output for one produced record.
type writtenRecord struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset"`
}

// writtenTopic is what produce prints with -o json.
type writtenTopic struct {
	Topic   string          `json:"topic"`
	Records []writtenRecord `json:"records"`
}

// errStopped means that a signal interrupted the input.
var errStopped = errors.New("stopped by a signal before the input had ended")

// send produces all records and waits for their acknowledgements. It stops at the first failure or
// signal, and reports how many records were acknowledged.
func send(cmd *cobra.Command, c *connect.Client, input *interruptible, next source, prepare func(recordjson.Decoded) error, format *output.Format, topic string) error {
	ctx, cancel := context.WithCancelCause(cmd.Context())
	defer cancel(nil)
	var stalled stall
	go stalled.watch(ctx, c.Timeout(), c.TransitTime, func() {
		cancel(context.DeadlineExceeded)
		c.Close() // fails the records in flight
	})
	reading, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(reading, stop) // a second signal exits immediately
	input.until = reading
	shown := newProgress(cmd.ErrOrStderr(), nil)
	var mu sync.Mutex // guards written, acknowledged and shown, which kgo's callbacks update
	written := writtenTopic{Topic: topic, Records: []writtenRecord{}}
	acknowledged := 0
	producer := c.Producer()
	answered := func(r *kgo.Record, err error) {
		stalled.answered.Add(1)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			cancel(err) // the first cause counts
			return
		}
		acknowledged++
		shown.add(1, recordBytes(r.Key, r.Value))
		if *format == output.JSON {
			written.Records = append(written.Records, writtenRecord{r.Partition, r.Offset})
		}
	}
	var inputErr error
	for number := 1; ; number++ {
		record, err := next()
		if reading.Err() != nil { // the record may be truncated
			if ctx.Err() == nil {
				inputErr = errStopped
			}
			break
		}
		if err != nil {
			if !errors.Is(err, io.EOF) {
				inputErr = err
			}
			break
		}
		if err := prepare(record); err != nil {
			inputErr = fmt.Errorf("record %d: %w", number, err)
			break
		}
		stalled.sent.Add(1)
		producer.Produce(ctx, record.Record, answered)
	}
	flushErr := c.Flush(cmd.Context())
	mu.Lock()
	defer mu.Unlock()
	shown.clear()
	var failed error
	if cause := context.Cause(ctx); cause != nil {
		failed = explainProduce(c, topic, cause)
	} else if flushErr != nil {
		failed = flushErr
	}
	if err := errors.Join(inputErr, failed); err != nil {
		return fmt.Errorf("%w\nacknowledged before that: %s", err, recordCount(acknowledged))
	}
	return format.Print(cmd.OutOrStdout(), written, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "%s to %s\n", recordCount(acknowledged), topic)
		return err
	})
}

func warn(stderr io.Writer, text string) {
	fmt.Fprintln(stderr, "sluice:", output.Clean(text)) //nolint:errcheck // a warning
}

func recordCount(n int) string { return units.Count(n, "record") }

func explainProduce(c *connect.Client, topic string, err error) error {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return exit.With(exit.NotFound, fmt.Errorf("the topic %s does not exist, and auto-creation is disabled: sluice topic create %s", topic, topic))
	}
	const disk = "the broker cannot write to its disk, which may be full (in memory, the limit is " +
		"sluice.ephemeral.max.bytes); run `sluice doctor`"
	const large = "a record is larger than the topic's max.message.bytes, which `sluice config set topic` can raise"
	switch {
	case errors.Is(err, kerr.MessageTooLarge):
		return c.Refused("write to the topic "+topic, err, large)
	case errors.Is(err, kerr.KafkaStorageError):
		return c.Refused("write to the topic "+topic, err, disk)
	case errors.Is(err, kerr.ClusterAuthorizationFailed): // InitProducerId's answer to a user who may write nowhere
		return c.Refused("write to the topic "+topic, err, "the user needs WRITE on the topic")
	case errors.Is(err, kgo.ErrRecordRetries): // only connection errors; the broker returned none
		err = context.DeadlineExceeded
	}
	if errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.PolicyViolation) {
		return c.Refused("write to the topic "+topic, err, output.Clean(c.Rejection()))
	}
	return c.Refused("write to the topic "+topic, err, "")
}

func parseHeaders(pairs []string) ([]kgo.RecordHeader, error) {
	var headers []kgo.RecordHeader
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, exit.Usagef("--header %s: want KEY=VALUE", pair)
		}
		headers = append(headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	return headers, nil
}

func firstTopic(f *connect.Flags) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, toComplete string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return connect.CompleteTopics(f)(cmd, args, toComplete)
	}
}
