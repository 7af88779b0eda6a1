package kafkatool

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
)

type recordField func(recordFormat, *kgo.Record) string

// recordFields are the print.* properties of Kafka's DefaultMessageFormatter, in output order.
var recordFields = []struct {
	name   string
	render recordField
}{
	{"timestamp", recordFormat.timestamp},
	{"partition", func(_ recordFormat, r *kgo.Record) string { return fmt.Sprint("Partition:", r.Partition) }},
	{"offset", func(_ recordFormat, r *kgo.Record) string { return fmt.Sprint("Offset:", r.Offset) }},
	{"delivery", func(_ recordFormat, r *kgo.Record) string { return "Delivery:" + ifPresent(r.DeliveryCount(), 1) }},
	{"epoch", func(_ recordFormat, r *kgo.Record) string { return "Epoch:" + ifPresent(r.LeaderEpoch, 0) }},
	{"headers", recordFormat.headers},
	{"key", func(f recordFormat, r *kgo.Record) string { return f.text(r.Key) }},
	{"value", func(f recordFormat, r *kgo.Record) string { return f.text(r.Value) }},
}

func ifPresent(n, least int32) string {
	if n < least {
		return "NOT_PRESENT"
	}
	return fmt.Sprint(n)
}

type recordFormat struct {
	fields             []recordField
	key, value, header deserializer

	separator, lineEnd, headerSeparator, null string
}

// defaultFormatters are the current and the former name of Kafka's default formatter.
var defaultFormatters = []string{"org.apache.kafka.tools.consumer.DefaultMessageFormatter", "kafka.tools.DefaultMessageFormatter"}

type formatterFlags struct {
	class, file, keyDeserializer, valueDeserializer string
	properties                                      []string
}

func (in *invocation) formatterFlags() *formatterFlags {
	var f formatterFlags
	in.flags.StringVar(&f.class, "formatter", defaultFormatters[0], "only the default `CLASS` is supported")
	in.flags.StringVar(&f.keyDeserializer, "key-deserializer", "", "the `CLASS` of Kafka's String, Short, Integer or Long deserializer")
	in.flags.StringVar(&f.valueDeserializer, "value-deserializer", "", "a `CLASS`, as for --key-deserializer")
	in.flags.StringArrayVar(&f.properties, "formatter-property", nil, "what to print, `KEY=VALUE`, such as print.key=true")
	in.flags.StringVar(&f.file, "formatter-config", "", "a `FILE` of formatter properties")
	in.alias("formatter-property", "property")
	return &f
}

func (in *invocation) newRecordFormat(flags *formatterFlags) (recordFormat, error) {
	if !slices.Contains(defaultFormatters, flags.class) {
		return recordFormat{}, fmt.Errorf("--formatter %s: Java classes cannot be loaded; want %s", flags.class, defaultFormatters[0])
	}
	s, err := readSettings(flags.file, flags.properties)
	header, headerErr := deserializerNamed(s.take("headers.deserializer", ""))
	key, keyErr := deserializerNamed(s.take("key.deserializer", flags.keyDeserializer))
	value, valueErr := deserializerNamed(s.take("value.deserializer", flags.valueDeserializer))
	f := recordFormat{
		separator: s.take("key.separator", "\t"), lineEnd: s.take("line.separator", "\n"),
		headerSeparator: s.take("headers.separator", ","), null: s.take("null.literal", "null"),
	}
	for _, field := range recordFields {
		if s.takeBool("print."+field.name, field.name == "value") {
			f.fields = append(f.fields, field.render)
			switch field.name { // only printed fields are deserialized
			case "headers":
				f.header = header
			case "key":
				f.key = key
			case "value":
				f.value = value
			}
		}
	}
	in.warnIgnored(s)
	return f, cmp.Or(err, keyErr, valueErr, headerErr)
}

// render deserializes the record in place: kgo finds no delivery count for a copy.
func (f recordFormat) render(r *kgo.Record) (line []byte, err error) {
	failed := func(part string) error {
		return fmt.Errorf("cannot deserialize the %s at offset %d of %s-%d: %w", part, r.Offset, r.Topic, r.Partition, err)
	}
	r.Key, err = f.key.apply(r.Key)
	if err != nil {
		return nil, failed("key")
	}
	r.Value, err = f.value.apply(r.Value)
	if err != nil {
		return nil, failed("value")
	}
	for i, h := range r.Headers {
		r.Headers[i].Value, err = f.header.apply(h.Value)
		if err != nil {
			return nil, failed("header")
		}
	}
	columns := make([]string, len(f.fields))
	for i, field := range f.fields {
		columns[i] = field(f, r)
	}
	return []byte(strings.Join(columns, f.separator) + f.lineEnd), nil
}

func (f recordFormat) text(b []byte) string {
	if b == nil {
		return f.null
	}
	return string(b)
}

func (recordFormat) timestamp(r *kgo.Record) string {
	client.RepairTimestamp(r)
	if r.Attrs.TimestampType() == 1 {
		return fmt.Sprint("LogAppendTime:", r.Timestamp.UnixMilli())
	}
	return fmt.Sprint("CreateTime:", r.Timestamp.UnixMilli())
}

func (f recordFormat) headers(r *kgo.Record) string {
	var headers []string
	for _, h := range r.Headers {
		headers = append(headers, h.Key+":"+f.text(h.Value))
	}
	return cmp.Or(strings.Join(headers, f.headerSeparator), "NO_HEADERS")
}
