package output

import (
	"encoding/base64"
	"fmt"
	"io"
	"strings"
)

// OrNone returns a table cell: the number, or an empty cell, which prints as "-", for -1.
func OrNone(n int64) any {
	if n < 0 {
		return ""
	}
	return n
}

// JoinIDs formats broker or partition ids as a comma-separated list.
func JoinIDs(ids []int32) string {
	return strings.Trim(strings.ReplaceAll(fmt.Sprint(ids), " ", ","), "[]")
}

// UUID prints an id as Kafka does; empty when the broker has none.
func UUID(id [16]byte) string {
	if id == ([16]byte{}) {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(id[:])
}

// OrEmpty makes a nil list print as [] in JSON.
func OrEmpty(ids []int32) []int32 {
	if ids == nil {
		return []int32{}
	}
	return ids
}

// Line is the text form, for Format.Print, of a result that fits on one line.
func Line(text string) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := fmt.Fprintln(w, text)
		return err
	}
}
