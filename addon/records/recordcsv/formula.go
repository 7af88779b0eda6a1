package recordcsv

// A spreadsheet runs a cell that begins like a formula, unless an apostrophe comes first. One that
// expects another delimiter, as in much of Europe, also begins a cell after each semicolon, tab or line
// break. Text that has apostrophes there already gets one more, so that unguard is exact.

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

var plainNumber = regexp.MustCompile(`^-?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?$`)

func guard(cell string) string {
	if strings.HasPrefix(cell, "-") && plainNumber.MatchString(cell) {
		return cell
	}
	return mapFormulas(cell, func(piece string) string { return "'" + piece })
}

func unguard(cell string) string {
	return mapFormulas(cell, func(piece string) string { return strings.TrimPrefix(piece, "'") })
}

// mapFormulas changes each piece of a cell that begins like a formula, apart from its apostrophes.
func mapFormulas(cell string, change func(piece string) string) string {
	var out strings.Builder
	for cell != "" {
		piece := cell
		if end := strings.IndexAny(cell, ";\t\r\n"); end >= 0 {
			piece = cell[:end+1]
		}
		cell = cell[len(piece):]
		if first, _ := utf8.DecodeRuneInString(strings.TrimLeft(strings.TrimLeft(piece, "'"), ` "`)); strings.ContainsRune("=+-@＝＋－＠", first) {
			piece = change(piece)
		}
		out.WriteString(piece)
	}
	return out.String()
}
