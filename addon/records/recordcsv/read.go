package recordcsv

import (
	"encoding/base64"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
	"sluice/internal/strictjson"
)

// Form says what the rows of a file are.
type Form string

// The forms.
const (
	Records Form = "records" // with the columns of Writer.Append, or some of them
	Objects Form = "objects" // the rows of any table, which become JSON values
)

// Options say how to read a file.
type Options struct {
	Delimiter byte // 0 takes it from the file
	Rows      Form // "" takes it from the columns' names
	// Warn, unless it is nil, receives what the reader ignores or doubts, each kind once.
	Warn func(string)

	// KeepPartition applies to a file of records. Otherwise a record's partition is -1.
	KeepPartition bool

	// The others apply to a table, and the first two make any file one.
	KeyColumn   string   // whose cell is also the key
	JSONColumns []string // whose cells are JSON, such as numbers
	// KeySchema and ValueSchema, unless they are nil, give the types of the cells.
	KeySchema, ValueSchema *schema.Outline
}

// Reader reads a file whose first row names its columns. If those are the columns of Writer.Append, or some of
// them with "value", each row is a record. Otherwise the file is a table, and each row becomes the JSON
// object that is a record's value.
type Reader struct {
	input   io.Reader
	options Options

	// The first Read sets the rest.
	rows  *rows
	first int // the first column that is read
	width int
	// confirmed means that a row has fitted the first one, which is therefore unlikely to be a title.
	confirmed    bool
	mayBeComment bool // the first row looks like one
	// mayBeTitle counts the rows that can still show a table under a first row of one cell.
	mayBeTitle int
	previous   string // the cell of the row before, while that lasts
	convert    conversion
}

const (
	titleRows   = 10
	titleAdvice = "; if the first row is a title, remove it"
)

// A conversion turns the cells of a row into a record. quoted says which of them are written as "".
type conversion func(cells []string, quoted []bool) (recordjson.Decoded, error)

// NewReader returns a reader of UTF-8. It does not touch r before the first Read.
func NewReader(r io.Reader, o Options) *Reader {
	if o.Warn == nil {
		o.Warn = func(string) {}
	}
	return &Reader{input: r, options: o}
}

// Read returns the next record, or io.EOF. It must not be called after an error.
func (r *Reader) Read() (d recordjson.Decoded, err error) {
	if r.rows == nil {
		if err := r.readHeader(); err != nil {
			return d, err
		}
	}
	cells, err := r.rows.next()
	if errors.Is(err, csv.ErrQuote) || errors.Is(err, csv.ErrBareQuote) {
		return d, r.orTitle(err)
	}
	if err != nil {
		return d, err
	}
	if r.mayBeComment && !r.confirmed && strings.HasPrefix(cells[0], "#") { // this row would be stored before a later one is refused
		return d, fmt.Errorf("line %d and the first row begin with #: if those are comments, remove them", r.rows.line)
	}
	if r.width == 1 && !allBlank(cells[1:]) {
		err = fmt.Errorf("line %d has %d cells, but the first row has one: if that is a title, remove it", r.rows.line, len(cells))
		if r.rows.guessed {
			err = fmt.Errorf("%w; if it names the only column, give --delimiter ';'", err)
		}
		return d, err
	}
	if r.mayBeTitle > 0 { // the whole rows of a table would become the cells of one column
		if delimiter := sharedDelimiter(r.previous, cells[0]); delimiter != 0 {
			return d, fmt.Errorf("line %d and the row before have cells separated by %q, but the first row has one: if that is a title, remove it; otherwise give --delimiter ,", r.rows.line, delimiter)
		}
		r.mayBeTitle, r.previous = r.mayBeTitle-1, cells[0]
	}
	if len(cells) < r.width || !allBlank(cells[r.width:]) {
		return d, r.orTitle(fmt.Errorf("line %d has %d cells, but the first row names %d columns", r.rows.line, len(cells), r.width))
	}
	r.confirmed = true
	d, err = r.convert(cells[r.first:], r.rows.quoted[r.first:])
	if err != nil {
		return d, fmt.Errorf("line %d: %w", r.rows.line, err)
	}
	return d, nil
}

// orTitle adds the other cause that an error of the second row can have: a title gives the wrong delimiter and width.
func (r *Reader) orTitle(err error) error {
	if r.confirmed {
		return err
	}
	return fmt.Errorf("%w"+titleAdvice, err)
}

func (r *Reader) readHeader() (err error) {
	r.rows, err = openRows(r.input, r.options.Delimiter)
	if err != nil {
		return err
	}
	names, err := r.rows.next()
	if err != nil {
		return err
	}
	for i, name := range names {
		names[i] = strings.TrimSpace(name)
	}
	for names[len(names)-1] == "" { // a row is not blank, so this ends
		names = names[:len(names)-1]
	}
	r.width = len(names)
	r.mayBeComment = strings.HasPrefix(names[0], "#") && strings.Contains(names[0], " ")
	if names[0] == "" {
		r.first = 1
		r.options.Warn("the first column has no name, like the row numbers of pandas and R, so it is left out")
	}
	if err = r.chooseForm(names[r.first:]); err != nil {
		return fmt.Errorf("line %d: %w", r.rows.line, err)
	}
	return nil
}

func (r *Reader) chooseForm(names []string) (err error) {
	places := map[string]int{}
	var foreign []string
	for i, name := range names {
		known := slices.IndexFunc(recordColumns, func(column string) bool { return strings.EqualFold(column, name) })
		switch {
		case name == "" || r.first+i == 0 && plainNumber.MatchString(name):
			return fmt.Errorf("the first row must name the columns, but cell %d is %q", r.first+i+1, name)
		case known >= 0 && r.options.Rows != Objects && slices.Contains(names[:i], name):
			return fmt.Errorf("two columns are called %q", name)
		case known >= 0:
			places[recordColumns[known]] = i
		default:
			foreign = append(foreign, name)
		}
	}
	has := func(column string) bool { _, found := places[column]; return found }
	var unused []string // the columns of a record's origin, which a record does not keep
	for _, column := range []string{"topic", "partition", "offset"} {
		if has(column) && (column != "partition" || !r.options.KeepPartition) {
			unused = append(unused, names[places[column]])
		}
	}
	isTable := r.options.Rows == Objects || r.options.KeyColumn != "" || len(r.options.JSONColumns) > 0
	exported := has("valueFormat") || r.options.Rows == Records
	switch isRecords := !isTable && has("value") && (len(foreign) == 0 || exported); {
	case isRecords:
		if !exported && len(unused) > 0 {
			r.options.Warn(fmt.Sprintf("the records get nothing from the columns %s: --rows objects writes whole rows as JSON", strings.Join(unused, ", ")))
		}
		if len(foreign) > 0 {
			r.options.Warn(fmt.Sprintf("the records get nothing from the columns %s, even if you have edited them", schema.Abbreviate(strings.Join(foreign, ", "))))
		}
		r.convert = (&recordForm{places: places, guarded: has("valueFormat"), keepPartition: r.options.KeepPartition, warn: r.options.Warn}).convert
		return nil
	case r.options.Rows == Records:
		return errors.New(`records need a column "value"`)
	case !isTable && has("key") && has("value"):
		return fmt.Errorf("a record has no %q: give --rows records to ignore that column, or --rows objects to write whole rows as JSON", schema.Abbreviate(foreign[0]))
	case r.options.KeepPartition:
		return errors.New("the rows are not records, so they have no partition to keep")
	}
	if r.rows.guessed && r.options.KeyColumn == "" { // a row with the key's name is no title
		r.mayBeTitle = titleRows
	}
	r.convert, err = tableForm(names, r.options, r.rows.quotesNames)
	return err
}

// recordForm reads rows that are records.
type recordForm struct {
	places        map[string]int // of the columns that the file has
	guarded       bool           // Append has written the file
	keepPartition bool
	warn          func(string) // nil after the warning of a rounded key
}

func (f *recordForm) convert(cells []string, _ []bool) (d recordjson.Decoded, err error) {
	cell := func(column string) string {
		at, found := f.places[column]
		switch {
		case !found:
			return ""
		case f.guarded:
			return unguard(cells[at])
		}
		return cells[at]
	}
	d.Record = &kgo.Record{Partition: -1}
	var keyErr, valueErr, headersErr, timestampErr error
	d.Key, d.KeySchema, keyErr = parsePart(schemas.Key, cell("key"), cell("keyFormat"))
	d.Value, d.ValueSchema, valueErr = parsePart(schemas.Value, cell("value"), cell("valueFormat"))
	if f.guarded && f.warn != nil && isRounded(cell("key")) {
		f.warn(fmt.Sprintf("a spreadsheet seems to have rounded keys such as %s: export them with --spreadsheet", schema.Abbreviate(cell("key"))))
		f.warn = nil
	}
	d.DropsPartition = f.guarded && !f.keepPartition && strings.Trim(cell("partition"), " 0") != ""
	if text := strings.TrimSpace(cell("headers")); text != "" {
		d.Headers, headersErr = recordjson.ParseHeaders([]byte(text))
	}
	if text := strings.TrimPrefix(strings.TrimSpace(cell("timestamp")), "'"); text != "" { // see mark
		d.Timestamp, timestampErr = recordjson.ParseTimestamp(text)
	}
	if text := strings.TrimSpace(cell("partition")); text != "" && f.keepPartition {
		partition, err := strconv.ParseUint(text, 10, 31)
		if err != nil {
			return d, fmt.Errorf("partition %q: want 0 or more", schema.Abbreviate(text))
		}
		d.Partition = int32(partition)
	}
	return d, errors.Join(keyErr, valueErr, headersErr, timestampErr)
}

func parsePart(part schemas.Part, cell, format string) (data []byte, origin *schemas.Origin, err error) {
	format = strings.TrimSpace(format)
	if format != "" && format != formatText {
		cell = strings.TrimPrefix(cell, "'") // see mark
	}
	data = append([]byte{}, cell...)
	switch {
	case cell == "" && (format == formatNull || format == "" && part == schemas.Key):
		data = nil
	case format == "" || format == formatText || format == formatMarked:
	case format == formatNull:
		err = errors.New("the cell must be empty")
	case format == formatBase64:
		data, err = base64.StdEncoding.AppendDecode([]byte{}, data)
	case strings.HasPrefix(format, "{"):
		err = strictjson.Unmarshal([]byte(format), &origin)
	default:
		err = errors.New("want text, marked, null, base64 or a schema")
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%sFormat %q: %w", part, schema.Abbreviate(format), err)
	}
	return data, origin, nil
}
