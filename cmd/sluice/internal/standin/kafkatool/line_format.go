package kafkatool

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
)

// lineFormat holds the properties of Kafka's LineMessageReader.
type lineFormat struct {
	hasKey, hasHeaders, hasNull, lenient bool

	keyEnd, headersEnd, headerSeparator, headerKeyEnd, null string
}

func (in *invocation) newLineFormat(file string, pairs []string) (lineFormat, error) {
	s, err := readSettings(file, pairs)
	_, hasNull := s["null.marker"]
	f := lineFormat{
		hasKey: s.takeBool("parse.key", false), keyEnd: s.take("key.separator", "\t"),
		hasHeaders: s.takeBool("parse.headers", false), headersEnd: s.take("headers.delimiter", "\t"),
		headerSeparator: s.take("headers.separator", ","), headerKeyEnd: s.take("headers.key.separator", ":"),
		hasNull: hasNull, null: s.take("null.marker", ""), lenient: s.takeBool("ignore.error", false),
	}
	in.warnIgnored(s)
	return f, err
}

func (f lineFormat) parse(line string) (*kgo.Record, error) {
	headers, line, headersErr := f.cut(f.hasHeaders, line, f.headersEnd, "headers delimiter")
	key, line, keyErr := f.cut(f.hasKey, line, f.keyEnd, "key separator")
	r := &kgo.Record{Key: key, Value: f.bytes(line)}
	if err := cmp.Or(headersErr, keyErr); err != nil || headers == nil {
		return r, err
	}
	for text := range strings.SplitSeq(string(headers), f.headerSeparator) {
		if len(r.Headers) == connect.MaxHeaders {
			return nil, connect.ErrTooManyHeaders
		}
		name, value, found := strings.Cut(text, f.headerKeyEnd)
		header := kgo.RecordHeader{Key: name}
		if found {
			header.Value = f.bytes(value)
		} else if !f.lenient {
			return nil, fmt.Errorf("no header key separator %q found", f.headerKeyEnd)
		}
		r.Headers = append(r.Headers, header)
	}
	return r, nil
}

// cut removes an optional leading field from line.
func (f lineFormat) cut(enabled bool, line, end, endName string) (field []byte, rest string, err error) {
	switch text, rest, found := strings.Cut(line, end); {
	case enabled && found:
		return f.bytes(text), rest, nil
	case enabled && !f.lenient:
		return nil, line, fmt.Errorf("no %s %q found", endName, end)
	}
	return nil, line, nil
}

func (f lineFormat) bytes(text string) []byte {
	if f.hasNull && text == f.null {
		return nil
	}
	return []byte(text)
}
