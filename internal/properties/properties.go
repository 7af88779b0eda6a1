// Package properties parses the text format of java.util.Properties.
package properties

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"sluice/internal/textfile"
)

// MaxBytes is the size limit of Read and ReadFile.
const MaxBytes = 1 << 20

// maxProperties limits the distinct keys of a file. Each costs far more memory than its text.
const maxProperties = 10_000

// SyntaxError reports a malformed escape sequence, or the first property beyond the limit.
type SyntaxError struct {
	Line   int // the first line of the property, counted from 1
	Reason string
}

func (e *SyntaxError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Reason) }

// ReadFile is Read for a named file. Its errors name the file.
func ReadFile(name string) (map[string]string, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, fmt.Errorf("cannot read the properties file: %w", err)
	}
	defer file.Close()
	values, err := Read(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return values, nil
}

// Read parses a user's file in any encoding that package textfile accepts. Text that is not valid
// UTF-8 is read as Latin-1, Java's default.
func Read(r io.Reader) (map[string]string, error) {
	content, err := textfile.ReadAll(r, MaxBytes)
	switch {
	case errors.Is(err, textfile.ErrTooLarge):
		return nil, fmt.Errorf("more than %d bytes: too large for a properties file", MaxBytes)
	case err != nil:
		return nil, err
	case utf8.Valid(content):
		return Parse(string(content))
	}
	latin1 := make([]rune, len(content))
	for i, c := range content {
		latin1[i] = rune(c)
	}
	return Parse(string(latin1))
}

// Parse parses decoded text: # and ! comments, keys that end at the first =, : or white space,
// continuation lines and escapes. The last value of a repeated key wins. An error is a *SyntaxError.
func Parse(text string) (map[string]string, error) {
	values := make(map[string]string)
	lines := lineReader{rest: text}
	for {
		line, number, ok := lines.next()
		if !ok {
			return values, nil
		}
		rawKey, rawValue := splitProperty(line)
		key, err := unescape(rawKey)
		if err == nil {
			values[key], err = unescape(rawValue)
		}
		if err != nil {
			return nil, &SyntaxError{Line: number, Reason: err.Error()}
		}
		if len(values) > maxProperties {
			return nil, &SyntaxError{Line: number, Reason: fmt.Sprintf("more than %d properties", maxProperties)}
		}
	}
}

// lineReader joins the lines of a file that end in a backslash with the next ones, and leaves out
// comments and empty lines.
type lineReader struct {
	rest   string
	number int // of the line last read, from 1
}

const blanks = " \t\f"

// next returns a logical line without the white space in front, and the number of its first line.
func (l *lineReader) next() (line string, number int, ok bool) {
	for {
		first, more := l.natural()
		if !more {
			return "", 0, false
		}
		first = strings.TrimLeft(first, blanks)
		if first == "" || first[0] == '#' || first[0] == '!' {
			continue
		}
		number = l.number
		joined := strings.Builder{}
		for continued(first) {
			joined.WriteString(first[:len(first)-1])
			first, more = l.natural()
			if !more {
				break
			}
			first = strings.TrimLeft(first, blanks)
		}
		joined.WriteString(first)
		if joined.Len() > 0 {
			return joined.String(), number, true
		}
	}
}

// natural returns the text up to the next line end, which is \n, \r or \r\n.
func (l *lineReader) natural() (string, bool) {
	if l.rest == "" {
		return "", false
	}
	l.number++
	end := strings.IndexAny(l.rest, "\r\n")
	if end < 0 {
		line := l.rest
		l.rest = ""
		return line, true
	}
	line := l.rest[:end]
	if strings.HasPrefix(l.rest[end:], "\r\n") {
		end++
	}
	l.rest = l.rest[end+1:]
	return line, true
}

// continued reports whether the line ends in a backslash that is not itself escaped.
func continued(line string) bool {
	backslashes := len(line) - len(strings.TrimRight(line, `\`))
	return backslashes%2 == 1
}

// splitProperty divides a line at the first = or : or white space that is not escaped.
func splitProperty(line string) (key, value string) {
	end := len(line)
	for i := 0; i < len(line); i++ {
		if line[i] == '\\' {
			i++
		} else if strings.IndexByte("=:"+blanks, line[i]) >= 0 {
			end = i
			break
		}
	}
	value = strings.TrimLeft(line[end:], blanks)
	if value != "" && (value[0] == '=' || value[0] == ':') {
		value = strings.TrimLeft(value[1:], blanks)
	}
	return line[:end], value
}

func unescape(s string) (string, error) {
	if strings.IndexByte(s, '\\') < 0 {
		return s, nil
	}
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' {
			b.WriteByte(s[i])
			continue
		}
		if i++; i == len(s) {
			break
		}
		switch s[i] {
		case 't':
			b.WriteByte('\t')
		case 'n':
			b.WriteByte('\n')
		case 'r':
			b.WriteByte('\r')
		case 'f':
			b.WriteByte('\f')
		case 'u':
			units, end, err := unicodeEscapes(s, i-1)
			if err != nil {
				return "", err
			}
			b.WriteString(string(utf16.Decode(units)))
			i = end - 1
		default:
			b.WriteByte(s[i])
		}
	}
	return b.String(), nil
}

// unicodeEscapes reads the \uXXXX that follow each other from start on: a pair of them may be one
// character.
func unicodeEscapes(s string, start int) (units []uint16, end int, err error) {
	for end = start; strings.HasPrefix(s[end:], `\u`); end += 6 {
		digits := s[end+2 : min(len(s), end+6)]
		unit, err := strconv.ParseUint(digits, 16, 16)
		if err != nil || len(digits) != 4 {
			return nil, 0, errors.New(`\u must be followed by four hexadecimal digits`)
		}
		units = append(units, uint16(unit))
	}
	return units, end, nil
}
