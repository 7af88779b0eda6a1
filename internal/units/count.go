package units

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize/english"
)

// Count returns n with the singular or the plural of a regular noun, such as "1 offset" or "2 offsets".
func Count[N ~int | ~int32 | ~int64](n N, noun string) string {
	return fmt.Sprintf("%d %s", n, english.PluralWord(int(n), noun, ""))
}

// Some lists at most limit names and counts the others, such as "a, b and 3 more".
func Some(names []string, limit int) string {
	if len(names) <= limit {
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:limit], ", ") + " " + more(len(names)-limit)
}

// FirstOf returns at most limit lines, and then one that counts the others, such as "and 3 more". It
// does not modify lines.
func FirstOf(lines []string, limit int) []string {
	if len(lines) <= limit {
		return lines
	}
	return append(lines[:limit:limit], more(len(lines)-limit))
}

func more(n int) string { return fmt.Sprintf("and %d more", n) }
