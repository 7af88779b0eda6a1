package output

import (
	"crypto/rand"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// layoutControl matches a control character of a layout, as itself or as an escape. It also matches an escaped
// backslash, which begins no escape.
var layoutControl = regexp.MustCompile(`\\\\|\\r|\\x[01][[:xdigit:]]|[\x00-\x08\x0b-\x1f]`)

// RecordFormatter returns the function that appends a record in a layout of kgo, for writing to w. For a terminal,
// it cleans what comes from the record, and keeps the control characters of the layout, such as the user's colours.
func RecordFormatter(w io.Writer, layout string) (func(to []byte, r *kgo.Record) []byte, error) {
	formatter, err := kgo.NewRecordFormatter(layout)
	if err != nil {
		return nil, err
	}
	if !IsTerminal(w) {
		return formatter.AppendRecord, nil
	}
	// Cleaning the record first would falsify its sizes and its hex. So the output is cleaned, while random
	// words, which no record can have, stand for the layout's characters.
	var pairs []string
	formatter, err = kgo.NewRecordFormatter(layoutControl.ReplaceAllStringFunc(layout, func(escape string) string {
		control, _, _, err := strconv.UnquoteChar(escape, 0)
		if err != nil || control == '\\' {
			return escape
		}
		word := rand.Text()
		pairs = append(pairs, word, string(control))
		return word
	}))
	restore := strings.NewReplacer(pairs...)
	return func(to []byte, r *kgo.Record) []byte {
		return append(to, restore.Replace(CleanLines(string(formatter.AppendRecord(nil, r))))...)
	}, err
}
