package kafkatool

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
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
	{"headers", recordFormat.headers},
	{"key", func(f recordFormat, r *kgo.Record) string { return f.text(r.Key) }},
	{"value", func(f recordFormat, r *kgo.Record) string { return f.text(r.Value) }},
}

type recordFormat struct {
	fields []recordField

	separator, lineEnd, headerSeparator, null string
}

func newRecordFormat(pairs []string) (recordFormat, error) {
	values, err := parsePairs(pairs)
	s := settings(values)
	f := recordFormat{
		separator: s.take("key.separator", "\t"), lineEnd: s.take("line.separator", "\n"),
		headerSeparator: s.take("headers.separator", ","), null: s.take("null.literal", "null"),
	}
	for _, field := range recordFields {
		if s.takeBool("print."+field.name, field.name == "value") {
			f.fields = append(f.fields, field.render)
		}
	}
	return f, cmp.Or(err, s.rejectRest())
}

func (f recordFormat) render(r *kgo.Record) []byte {
	columns := make([]string, len(f.fields))
	for i, field := range f.fields {
		columns[i] = field(f, r)
	}
	return []byte(strings.Join(columns, f.separator) + f.lineEnd)
}

func (f recordFormat) text(b []byte) string {
	if b == nil {
		return f.null
	}
	return string(b)
}

func (recordFormat) timestamp(r *kgo.Record) string {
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
