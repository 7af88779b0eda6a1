package record

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"sluice/internal/textfile"
)

func TestInput_RefusesLinesThatEndWithCR(t *testing.T) {
	for _, test := range []struct {
		input   string
		options inputOptions
		want    string // the values, or nothing if the input is refused
	}{
		{"a:1\rb:2\r", inputOptions{separator: ":"}, ""},
		{"a,1\rb,2", inputOptions{layout: `%k,%v\n`}, ""},
		{`{"value":"1"}` + "\r" + `{"value":"2"}`, inputOptions{json: true}, ""},
		{"key,value\ra,1\rb,2\r", inputOptions{csv: true}, `["1" "2"]`},
		{"MSH\rPID", inputOptions{raw: true}, `["MSH\rPID"]`},
		{"MSH\rPID\nMSH\rPV1", inputOptions{}, `["MSH\rPID" "MSH\rPV1"]`},
		{"a\r", inputOptions{}, `["a\r"]`},
	} {
		for _, from := range []io.Reader{strings.NewReader(test.input), iotest.OneByteReader(strings.NewReader(test.input))} {
			var values []string
			next, err := test.options.open(from)
			for err == nil {
				r, nextErr := next()
				err = nextErr
				if err == nil {
					values = append(values, string(r.Record.Value))
				}
			}
			refused := errors.Is(err, textfile.ErrOnlyCR) && len(values) == 0
			read := errors.Is(err, io.EOF) && fmt.Sprintf("%q", values) == test.want
			if test.want == "" && !refused || test.want != "" && !read {
				t.Errorf("%q: %q, %v", test.input, values, err)
			}
		}
	}
}
