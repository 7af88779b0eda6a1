package recordcsv

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"
)

// Limits on a row. encoding/csv has none.
const (
	maxRowBytes = 64 << 20
	maxCells    = 16_384
)

const delimiters = ",;\t|"

// rows reads the rows of a file that are not blank.
type rows struct {
	csv     *csv.Reader
	limiter *limiter
	skipped int // lines that csv has not seen
	line    int // on which the last row begins

	width       int  // of the first row, once that is read
	quotesNames bool // as R does
	guessed     bool // neither the user nor the first row has named the delimiter

	// encoding/csv does not tell "" from an empty cell, which are an empty string and null to PostgreSQL.
	source     bytes.Buffer // what csv has read, from the end of the last row on
	sourceLine int          // the lines before it
	quoted     []bool       // for each cell of the last row, whether it is ""
}

// openRows takes a delimiter of 0 from Excel's "sep=" line, or else from the first rows.
func openRows(r io.Reader, given byte) (*rows, error) {
	s := &rows{limiter: &limiter{from: &lineEnds{from: r}}}
	input, delimiter := bufio.NewReader(s.limiter), rune(given)
	for ; ; s.skipped++ {
		line, err := input.ReadString('\n')
		if err != nil && (line == "" || !errors.Is(err, io.EOF)) {
			return nil, err
		}
		if named, found := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "sep="); found && len(named) == 1 {
			delimiter = cmp.Or(rune(given), rune(named[0]))
		} else if strings.Trim(line, delimiters+" \n") != "" {
			if delimiter != 0 {
				return s, s.begin(line, input, delimiter)
			}
			s.guessed = !strings.ContainsAny(line, delimiters)
			delimiter, read, err := findDelimiter(line, input)
			if err != nil {
				return nil, fmt.Errorf("line %d: %w", s.skipped+1, err)
			}
			return s, s.begin(line, io.MultiReader(strings.NewReader(read), input), delimiter)
		}
	}
}

func (s *rows) begin(header string, rest io.Reader, delimiter rune) error {
	if strings.Count(header, string(delimiter)) > maxCells {
		return errTooManyCells
	}
	s.limiter.delimiter = byte(delimiter)
	s.quotesNames = strings.HasPrefix(header, `"`)
	s.source.WriteString(header)
	s.csv = newParser(header, io.TeeReader(rest, &s.source), delimiter)
	return nil
}

// newParser takes spaces after delimiters for layout if the header has one after each.
func newParser(header string, rest io.Reader, delimiter rune) *csv.Reader {
	count := strings.Count(header, string(delimiter))
	parser := csv.NewReader(io.MultiReader(strings.NewReader(header), rest))
	parser.Comma = delimiter
	parser.FieldsPerRecord = -1
	parser.TrimLeadingSpace = delimiter != '\t' && count > 0 && count == strings.Count(header, string(delimiter)+" ")
	return parser
}

func (s *rows) next() ([]string, error) {
	for {
		s.limiter.bytes = 0
		start := s.csv.InputOffset()
		cells, err := s.csv.Read()
		if malformed, ok := errors.AsType[*csv.ParseError](err); ok {
			return nil, fmt.Errorf("line %d: %w; put a cell that has quotes inside quotes, and double its own", s.skipped+malformed.StartLine, malformed.Err)
		}
		if err != nil {
			return nil, err
		}
		s.findQuoted(cells, s.source.Next(int(s.csv.InputOffset()-start)))
		line, _ := s.csv.FieldPos(0)
		s.line = s.skipped + line
		if slices.ContainsFunc(cells, func(cell string) bool { return !utf8.ValidString(cell) || strings.ContainsRune(cell, 0) }) {
			return nil, fmt.Errorf("line %d is not text in UTF-8: save the file as CSV UTF-8", s.line)
		}
		if !allBlank(cells) || s.hasEmptyString(cells) {
			s.width = cmp.Or(s.width, len(cells))
			return cells, nil
		}
	}
}

// hasEmptyString reports whether blank cells are a row, because one is written as "". encoding/csv skips an
// empty line, so that holds for a single empty cell whatever the writer quotes.
func (s *rows) hasEmptyString(cells []string) bool {
	return len(cells) == s.width && (slices.Contains(s.quoted, true) || slices.Equal(cells, []string{""}))
}

// findQuoted takes the cells that csv has just read, and the text from which it has read them.
func (s *rows) findQuoted(cells []string, text []byte) {
	s.quoted = append(s.quoted[:0], make([]bool, len(cells))...)
	for i, cell := range cells {
		if cell != "" || s.quotesNames { // a writer that quotes all text may do so with missing values too
			continue
		}
		line, column := s.csv.FieldPos(i)
		for ; s.sourceLine+1 < line; s.sourceLine++ {
			_, text, _ = bytes.Cut(text, []byte("\n"))
		}
		s.quoted[i] = column <= len(text) && text[column-1] == '"'
	}
	s.sourceLine += bytes.Count(text, []byte("\n"))
}

func allBlank(cells []string) bool {
	return !slices.ContainsFunc(cells, func(cell string) bool { return strings.TrimSpace(cell) != "" })
}

var errTooManyCells = fmt.Errorf("a row has more than %d cells", maxCells)

// A limiter ends the input within a buffer's length of an oversized row.
type limiter struct {
	from      io.Reader
	delimiter byte // 0 until it is known
	bytes     int  // read since the current row began

	quoted bool // the last byte is inside quotes
	cells  int  // in the line of the last byte
}

func (l *limiter) Read(p []byte) (int, error) {
	n, err := l.from.Read(p)
	l.bytes += n
	for _, b := range p[:n] {
		switch {
		case b == '"':
			l.quoted = !l.quoted
		case l.quoted:
		case b == '\n':
			l.cells = 0
		case b == l.delimiter:
			l.cells++
		}
	}
	switch {
	case l.bytes > maxRowBytes:
		return 0, fmt.Errorf("a row is longer than %d bytes", maxRowBytes)
	case l.cells > maxCells:
		return 0, errTooManyCells
	}
	return n, err
}

// lineEnds turns each CR into LF if the first line ends with CR alone, as in Excel's "CSV (Macintosh)".
// encoding/csv would take such a file for one row. In any other file, a CR belongs to its cell.
type lineEnds struct {
	from   io.Reader
	quoted bool
	first  []byte // the byte that ends the first line, and the next one
}

func (l *lineEnds) Read(p []byte) (int, error) {
	n, err := l.from.Read(p)
	kept := p[:0]
	for _, b := range p[:n] {
		l.quoted = l.quoted != (b == '"')
		if len(l.first) == 1 || len(l.first) == 0 && !l.quoted && (b == '\r' || b == '\n') {
			l.first = append(l.first, b)
			if string(l.first) == "\r\n" {
				continue // its CR has ended the line
			}
		}
		if b == '\r' && len(l.first) > 0 && l.first[0] == '\r' && string(l.first) != "\r\n" {
			b = '\n'
		}
		kept = append(kept, b)
	}
	return len(kept), err
}
