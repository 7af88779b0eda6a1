package recordcsv

// A spreadsheet converts each cell that looks like a number, a date or a boolean, and saves it as it shows
// it: 00123 becomes 123, and 1234567890123456789 becomes 1.23456789012346E+018. Quotes do not prevent
// that. An apostrophe does. Some programs keep it as a part of the cell, but Gnumeric removes it, so a
// reader must accept both.

import (
	"cmp"
	"regexp"
	"strings"
	"sync"
)

// convertible matches what has a digit and begins with neither a letter nor JSON's brackets, what begins
// with a month or a weekday and has a digit, and booleans.
var convertible = sync.OnceValue(func() *regexp.Regexp {
	const names = "jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec|mon|tue|wed|thu|fri|sat|sun"
	return regexp.MustCompile(`(?is)^(\s*(true|false)\s*$|\p{Nd}|([^\pL{\["]|` + names + `).*\p{Nd})`)
})

// shortNumber matches the numbers that every spreadsheet shows with all their digits.
var shortNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-?(0|[1-9]\d{0,10})(\.\d{1,4})?$`) })

func isShortNumber(cell string) bool { return shortNumber().MatchString(cell) }

// mark puts an apostrophe before a cell that needs one, and returns the format that says so. Neither
// base64 nor JSON begins with one, so their formats stay.
func mark(cell, format string) (string, string) {
	survives := isShortNumber(cell) && !strings.Contains(cell, ".") && cell != "-0"
	if survives || !convertible().MatchString(cell) || strings.HasPrefix(guard(cell), "'") {
		return cell, format
	}
	return "'" + cell, cmp.Or(format, formatMarked)
}

// isRounded reports whether a cell is how a spreadsheet saves a number that is too long for it.
func isRounded(cell string) bool {
	mantissa, exponent, found := strings.Cut(cell, "E+")
	return found && len(mantissa) > 2 && strings.ContainsAny(mantissa[1:2], ".,") && strings.Trim(mantissa+exponent, "0123456789.,") == ""
}
