package record

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordjson"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
)

var errRecordTooLong = fmt.Errorf("the record is longer than %d bytes", lineBytesMax)

// openLayout returns a source that parses r with the layout of --format.
func (o inputOptions) openLayout(r io.Reader) (source, error) {
	if o.isText() {
		r = &lineEnder{from: r}
	}
	input := &recordLimiter{from: r}
	reader, err := kgo.NewRecordReader(input, o.layout)
	if err != nil {
		return nil, exit.Usagef("--format: %w", err)
	}
	number, lines, what := 0, isLine(o.layout), "record"
	if lines {
		what = "line"
	}
	return func() (recordjson.Decoded, error) {
		record := &kgo.Record{Partition: -1}
		number++
		input.start(record)
		err := reader.ReadRecordInto(record)
		switch {
		case len(record.Headers) > connect.MaxHeaders:
			return recordjson.Decoded{}, fmt.Errorf("%s %d: %w", what, number, connect.ErrTooManyHeaders)
		case errors.Is(err, errRecordTooLong):
			return recordjson.Decoded{}, fmt.Errorf("%s %d is longer than %d bytes", what, number, lineBytesMax)
		case errors.Is(err, io.ErrUnexpectedEOF):
			return recordjson.Decoded{}, fmt.Errorf("%s %d: unexpected end of input for --format %q", what, number, o.layout)
		case errors.Is(err, io.EOF):
			return recordjson.Decoded{}, err
		case err != nil:
			return recordjson.Decoded{}, fmt.Errorf("%s %d: the input does not match --format %q: %w", what, number, o.layout, err)
		case lines && (bytes.IndexByte(record.Key, '\n') >= 0 || bytes.IndexByte(record.Value, '\n') >= 0):
			return recordjson.Decoded{}, fmt.Errorf("line %d: incomplete record for --format %q", number, o.layout)
		}
		record.Topic = "" // the command names the topic
		return o.finish(recordjson.Decoded{Record: record}), nil
	}, nil
}

// isLine reports whether layout describes one line, without sized or braced fields, which may
// contain newlines. A newline in a parsed field then means that a delimiter was missing.
func isLine(layout string) bool {
	line, ends := strings.CutSuffix(layout, `\n`)
	return ends && !strings.ContainsAny(line, "{\n") && !slices.ContainsFunc([]string{`\n`, "%K", "%V", "%H", "%T"}, func(s string) bool { return strings.Contains(line, s) })
}

// A recordLimiter ends the input of a kgo.RecordReader, which has no limits of its own, once the
// current record is too large. The reader buffers a few kilobytes, so it stops that much later.
type recordLimiter struct {
	from   io.Reader
	record *kgo.Record // being read; the reader appends each header as it is parsed
	bytes  int         // read since that record started
}

func (l *recordLimiter) start(record *kgo.Record) {
	l.record = record
	l.bytes = 0
}

func (l *recordLimiter) Read(p []byte) (int, error) {
	switch {
	case len(l.record.Headers) > connect.MaxHeaders:
		return 0, connect.ErrTooManyHeaders
	case l.bytes > lineBytesMax:
		return 0, errRecordTooLong
	}
	n, err := l.from.Read(p[:min(len(p), lineBytesMax+1-l.bytes)])
	l.bytes += n
	return n, err
}

// A lineEnder adds the newline that editors omit after the last line, and that a layout requires.
type lineEnder struct {
	from   io.Reader
	inLine bool // the last byte returned was not a newline
}

func (l *lineEnder) Read(p []byte) (int, error) {
	n, err := l.from.Read(p)
	switch {
	case n > 0:
		l.inLine = p[n-1] != '\n'
	case l.inLine && errors.Is(err, io.EOF):
		l.inLine = false
		l.from = strings.NewReader("") // a terminal would wait for more input
		return copy(p, "\n"), nil
	}
	return n, err
}
