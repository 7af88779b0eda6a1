package record

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestInput_LimitsTheHeadersOfARecord(t *testing.T) {
	const limit = 100_000
	repeat := func(n int, format string) string {
		items := make([]string, n)
		for i := range items {
			items[i] = fmt.Sprintf(format, i)
		}
		return strings.Join(items, ",")
	}
	for name, c := range map[string]struct {
		options inputOptions
		input   func(headers int) string
	}{
		"JSON array":  {inputOptions{json: true}, func(n int) string { return `{"headers":[` + repeat(n, `{"key":"%d"}`) + `]}` }},
		"JSON object": {inputOptions{json: true}, func(n int) string { return `{"headers":{` + repeat(n, `"%d":0`) + `}}` }},
		"layout":      {inputOptions{layout: `%H %h{%k,}`}, func(n int) string { return fmt.Sprintf("%d %s,", n, repeat(n, "%d")) }},
	} {
		t.Run(name, func(t *testing.T) {
			read := func(headers int) (int, error) {
				next, err := c.options.open(strings.NewReader(c.input(headers)))
				if err != nil {
					t.Fatal(err)
				}
				record, err := next()
				if err != nil {
					return 0, err
				}
				return len(record.Headers), nil
			}
			if n, err := read(limit); n != limit || err != nil {
				t.Errorf("at the limit: %d headers, %v", n, err)
			}
			if _, err := read(limit + 1); err == nil || !strings.Contains(err.Error(), "more than 100000") {
				t.Errorf("beyond the limit: %v", err)
			}
		})
	}
}

func TestInput_RefusesALayoutRecordWhileReading(t *testing.T) {
	for _, c := range []struct {
		layout, start, want string
		mostBytes           int64
	}{
		{`%v\n`, "", "longer than 67108864 bytes", 65 << 20},
		{`%V %v`, "999999999999 ", "longer than 67108864 bytes", 65 << 20},
		{`%H %h{%kx}`, "999999999999 ", "more than 100000 headers", 1 << 20},
	} {
		rest := &io.LimitedReader{R: endless{}, N: c.mostBytes}
		next, err := inputOptions{layout: c.layout}.open(io.MultiReader(strings.NewReader(c.start), rest))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := next(); err == nil || !strings.Contains(err.Error(), c.want) || rest.N == 0 {
			t.Errorf("%s: got %v with %d bytes unread, want %s", c.layout, err, rest.N, c.want)
		}
	}
}

func TestInput_DoesNotLimitTheElementsOfAValue(t *testing.T) {
	value := "[" + strings.Repeat("0,", 200_000) + "0]"
	record, err := inputOptions{json: true}.parse([]byte(`{"value":` + value + `}`))
	if err != nil || string(record.Value) != value {
		t.Errorf("the value was not kept: %v", err)
	}
}
