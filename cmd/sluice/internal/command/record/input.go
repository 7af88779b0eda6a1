package record

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordcsv"
	"sluice/addon/records/recordjson"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/strictjson"
	"sluice/internal/textfile"
)

// lineBytesMax bounds one record of the input, in bytes.
const lineBytesMax = 64 << 20

// source returns the next record, or io.EOF.
type source func() (recordjson.Decoded, error)

// interruptible is a reader whose blocked Read can be cancelled.
type interruptible struct {
	from   io.Reader
	until  context.Context // set before the first read
	buffer []byte          // private, because an abandoned read may still write to it
}

func (i *interruptible) Read(p []byte) (int, error) {
	if err := i.until.Err(); err != nil {
		return 0, err
	}
	if len(i.buffer) < len(p) {
		i.buffer = make([]byte, len(p))
	}
	type outcome struct {
		n   int
		err error
	}
	read := make(chan outcome, 1)
	go func() {
		n, err := i.from.Read(i.buffer[:len(p)])
		read <- outcome{n, err}
	}()
	select {
	case o := <-read:
		return copy(p, i.buffer[:o.n]), o.err
	case <-i.until.Done():
		return 0, i.until.Err()
	}
}

// inputOptions control how produce parses its input.
type inputOptions struct {
	json, csv, whole bool
	table            recordcsv.Options
	keepPartition    bool
	layout           string // of kgo.NewRecordReader; empty for lines
	separator        string // between key and value of a line; empty: lines are values
	tombstones       bool   // an empty value is null
	raw              bool   // do not decode the input as text

	// keyIsJSON and valueIsJSON are set for a part that will be encoded with a schema.
	keyIsJSON, valueIsJSON bool
}

func (o inputOptions) check() error {
	if (o.json || o.csv) && (o.layout != "" || o.separator != "") {
		return exit.Usagef("--input json cannot be combined with --format or --key-separator, nor can --input csv")
	}
	if !o.csv && (o.table.KeyColumn != "" || len(o.table.JSONColumns) > 0) {
		return exit.Usagef("--key-column and --json-columns need --input csv")
	}
	if !o.csv && (o.table.Delimiter != 0 || o.table.Rows != "") {
		return exit.Usagef("--delimiter and --rows need --input csv")
	}
	if rows := o.table.Rows; rows != "" && rows != recordcsv.Records && rows != recordcsv.Objects {
		return exit.Usagef("--rows %s: want records or objects", rows)
	}
	if o.table.Rows == recordcsv.Records && (o.table.KeyColumn != "" || len(o.table.JSONColumns) > 0) {
		return exit.Usagef("--key-column and --json-columns do not apply to --rows records")
	}
	if o.whole && (o.layout != "" || o.separator != "") {
		return exit.Usagef("--input whole cannot be combined with --format or --key-separator")
	}
	if o.layout != "" && o.separator != "" {
		return exit.Usagef("--format cannot be combined with --key-separator")
	}
	if o.keepPartition && !o.json && !o.csv {
		return exit.Usagef("--keep-partition needs --input json or csv")
	}
	return nil
}

func (o *inputOptions) setDelimiter(text string) error {
	switch {
	case text == "":
	case text == "tab" || text == `\t`:
		o.table.Delimiter = '\t'
	case len(text) != 1 || text[0] >= utf8.RuneSelf || strings.ContainsAny(text, "\"\r\n"):
		return exit.Usagef("--delimiter %q: want one ASCII character, or tab", text)
	default:
		o.table.Delimiter = text[0]
	}
	return nil
}

// isText reports whether the input is lines of text. A layout with sizes, or one that spells out a
// carriage return or other bytes, describes the input exactly.
func (o inputOptions) isText() bool {
	exact := strings.Contains(o.layout, `\r`) || strings.Contains(o.layout, `\x`) || strings.Contains(o.layout, "\r")
	return !o.raw && (o.layout == "" || isLine(o.layout) && !exact)
}

// open returns a source that parses r.
func (o inputOptions) open(r io.Reader) (source, error) {
	if o.whole {
		return o.openWhole(r), nil
	}
	if o.isText() {
		r = textfile.NewReader(r)
	}
	if o.isText() && !o.csv { // CSV may end its rows with CR
		r = textfile.RefuseOnlyCR(r)
	}
	if o.isText() || o.layout == "" {
		r = &lineHolder{from: r}
	}
	if o.csv {
		return holdFirst(o.openCSV(r)), nil
	}
	if o.layout != "" {
		return o.openLayout(r)
	}
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 64<<10), lineBytesMax)
	lines.Split(splitLines())
	number := 0
	return func() (recordjson.Decoded, error) {
		for lines.Scan() && lines.Err() == nil { // after a read error, Scan yields the partial line
			number++
			line := lines.Bytes()
			if o.skips(line) {
				continue
			}
			record, err := o.parse(line)
			if err != nil {
				return recordjson.Decoded{}, fmt.Errorf("line %d: %w", number, err)
			}
			return o.finish(record), nil
		}
		if err := lines.Err(); errors.Is(err, bufio.ErrTooLong) || errors.Is(err, errRecordTooLong) {
			return recordjson.Decoded{}, fmt.Errorf("line %d is longer than %d bytes", number+1, lineBytesMax)
		} else if errors.Is(err, textfile.ErrOnlyCR) || errors.Is(err, textfile.ErrNUL) {
			return recordjson.Decoded{}, fmt.Errorf("cannot read the input: %w, or give --raw to write its bytes unchanged", err)
		} else if err != nil {
			return recordjson.Decoded{}, fmt.Errorf("cannot read the input: %w", err)
		}
		return recordjson.Decoded{}, io.EOF
	}, nil
}

// skips reports whether line is blank and cannot be a record of this input form.
func (o inputOptions) skips(line []byte) bool {
	return len(bytes.TrimSpace(line)) == 0 && (o.json || !bytes.Contains(line, []byte(o.separator)) || o.valueIsJSON && !o.tombstones)
}

// splitLines is bufio.ScanLines, but a carriage return before the newline belongs to the record.
func splitLines() bufio.SplitFunc {
	searched := 0 // bytes of the current line; searching them after each read would take quadratic time
	return func(data []byte, atEOF bool) (advance int, line []byte, err error) {
		if i := bytes.IndexByte(data[searched:], '\n'); i >= 0 {
			end := searched + i
			searched = 0
			return end + 1, data[:end], nil
		}
		if atEOF && len(data) > 0 {
			searched = 0
			return len(data), data, nil
		}
		searched = len(data)
		return 0, nil, nil
	}
}

func (o inputOptions) parse(line []byte) (recordjson.Decoded, error) {
	if o.json {
		record, err := recordjson.Parse(line, recordjson.InputOptions{KeepPartition: o.keepPartition, KeyIsJSON: o.keyIsJSON, ValueIsJSON: o.valueIsJSON})
		if errors.Is(err, strictjson.ErrUnknownField) {
			err = fmt.Errorf("%w; if each line is a value, omit --input json", err)
		}
		return record, err
	}
	record := &kgo.Record{Partition: -1}
	value := line
	if o.separator != "" {
		key, rest, found := bytes.Cut(line, []byte(o.separator))
		if !found {
			return recordjson.Decoded{}, fmt.Errorf("no key: there is no %q in it", o.separator)
		}
		record.Key = bytes.Clone(key)
		value = rest
		if record.Key == nil {
			record.Key = []byte{}
		}
	}
	record.Value = bytes.Clone(value)
	if record.Value == nil {
		record.Value = []byte{}
	}
	return recordjson.Decoded{Record: record}, nil
}

func (o inputOptions) finish(r recordjson.Decoded) recordjson.Decoded {
	if o.tombstones && len(r.Value) == 0 {
		r.Value = nil
	}
	return r
}

func (o inputOptions) values(values []string) source {
	return func() (recordjson.Decoded, error) {
		if len(values) == 0 {
			return recordjson.Decoded{}, io.EOF
		}
		value := values[0]
		values = values[1:]
		return o.finish(recordjson.Decoded{Record: &kgo.Record{Partition: -1, Value: []byte(value)}}), nil
	}
}

// openWhole returns a source of one record, whose value is all of r.
func (o inputOptions) openWhole(r io.Reader) source {
	read := false
	return func() (recordjson.Decoded, error) {
		if read {
			return recordjson.Decoded{}, io.EOF
		}
		read = true
		value, err := io.ReadAll(io.LimitReader(r, lineBytesMax+1))
		if err != nil {
			return recordjson.Decoded{}, fmt.Errorf("cannot read the input: %w", err)
		}
		if len(value) > lineBytesMax {
			return recordjson.Decoded{}, errRecordTooLong
		}
		return o.finish(recordjson.Decoded{Record: &kgo.Record{Partition: -1, Value: value}}), nil
	}
}

func (o inputOptions) openCSV(r io.Reader) source {
	o.table.KeepPartition = o.keepPartition
	reader := recordcsv.NewReader(r, o.table)
	return func() (recordjson.Decoded, error) {
		record, err := reader.Read()
		if err != nil {
			return record, err
		}
		return o.finish(record), nil
	}
}
