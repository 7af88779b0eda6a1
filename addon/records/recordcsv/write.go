// Package recordcsv is the CSV format of `sluice consume -o csv`, `sluice produce --input csv` and the
// console's export. A record that is written and read again is the same record.
package recordcsv

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/csv"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schemas"
)

// recordColumns are the columns of a record, in the order of the output.
var recordColumns = []string{"topic", "partition", "offset", "timestamp", "key", "value", "headers", "keyFormat", "valueFormat"}

// The values of keyFormat and valueFormat, besides the JSON of a schemas.Origin. Without one, a cell is
// text, except that an empty key is null.
const (
	formatText   = "text"
	formatNull   = "null"
	formatBase64 = "base64"
	formatMarked = "marked" // text behind an apostrophe, which a spreadsheet leaves alone
)

// Writer writes records as rows.
type Writer struct {
	// Spreadsheet adds a byte order mark, without which Excel does not read UTF-8, and an apostrophe before
	// each timestamp, key, value or further cell that a spreadsheet would save differently.
	Spreadsheet bool
}

// AppendHeader adds the first row. extra names further columns, which a Reader ignores.
func (w Writer) AppendHeader(to []byte, extra ...string) ([]byte, error) {
	if w.Spreadsheet {
		to = append(to, "\ufeff"...)
	}
	return appendRow(to, slices.Concat(recordColumns, extra))
}

// Append adds a record, and the cells of any further columns.
func (w Writer) Append(to []byte, d recordjson.Decoded, extra ...string) ([]byte, error) {
	d = d.Exact()
	key, keyFormat, err := w.cellsOf(d, schemas.Key)
	if err != nil {
		return to, err
	}
	value, valueFormat, err := w.cellsOf(d, schemas.Value)
	if err != nil {
		return to, err
	}
	timestamp := recordjson.FormatTimestamp(d.Timestamp)
	if w.Spreadsheet {
		timestamp, _ = mark(timestamp, "")
		key, keyFormat = mark(key, keyFormat)
		value, valueFormat = mark(value, valueFormat)
		extra = slices.Clone(extra)
		for i, cell := range extra {
			if !isShortNumber(cell) { // nothing reads these back, and users calculate with them
				extra[i], _ = mark(cell, "")
			}
		}
	}
	var headers []byte
	if len(d.Headers) > 0 {
		headers, err = recordjson.MarshalHeaders(d.Headers)
		if err != nil {
			return to, err
		}
	}
	return appendRow(to, append([]string{
		d.Topic, strconv.Itoa(int(d.Partition)), strconv.FormatInt(d.Offset, 10), timestamp,
		key, value, string(headers), keyFormat, valueFormat,
	}, extra...))
}

func (w Writer) cellsOf(d recordjson.Decoded, part schemas.Part) (cell, format string, err error) {
	data := *part.Of(d.Record)
	switch origin := d.Schema(part); {
	case origin != nil:
		described, err := json.Marshal(origin)
		return string(data), string(described), err
	case data == nil && part == schemas.Value:
		return "", formatNull, nil
	case data != nil && len(data) == 0 && part == schemas.Key:
		return "", formatText, nil
	case !utf8.Valid(data) || slices.ContainsFunc(data, isLostInText),
		w.Spreadsheet && bytes.HasPrefix(data, []byte("'")): // a reader could not tell it from the one of mark
		return base64.StdEncoding.EncodeToString(data), formatBase64, nil
	}
	return string(data), "", nil
}

// isLostInText reports whether readers of CSV may drop or change a byte, as they do a carriage return.
func isLostInText(b byte) bool { return b < ' ' && b != '\t' && b != '\n' }

// rowBuffers keeps csv.NewWriter from allocating 4 KiB for each row.
var rowBuffers = sync.Pool{New: func() any { return bufio.NewWriter(nil) }}

func appendRow(to []byte, cells []string) ([]byte, error) {
	for i, cell := range cells {
		cells[i] = guard(strings.ToValidUTF8(strings.ReplaceAll(cell, "\x00", "\ufffd"), "\ufffd")) // only further columns have such bytes
	}
	out := bytes.NewBuffer(to)
	buffer := rowBuffers.Get().(*bufio.Writer)
	defer rowBuffers.Put(buffer)
	buffer.Reset(out)
	err := csv.NewWriter(buffer).WriteAll([][]string{cells})
	return out.Bytes(), err
}
