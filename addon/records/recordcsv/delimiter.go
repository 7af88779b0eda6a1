package recordcsv

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// The rows that decide between several delimiters of a header end at the first of these limits.
const (
	sampleLines = 100
	sampleBytes = 64 << 10
)

// findDelimiter returns the only delimiter that the header has. If it has several, the rows must fit just
// one: a spreadsheet that separates with semicolons quotes no comma, so the commonest may be wrong. read
// is what it has taken from rest.
func findDelimiter(header string, rest *bufio.Reader) (delimiter rune, read string, err error) {
	candidates := delimitersOf(header)
	if len(candidates) == 0 {
		return ',', "", nil
	}
	for _, d := range candidates {
		// The names of further columns are expressions, which have commas and bars.
		if len(candidates) == 1 || strings.Contains(header, "keyFormat"+string(d)+"valueFormat") {
			return d, "", nil
		}
	}
	read, err = readSample(rest)
	if err != nil {
		return 0, "", err
	}
	fitting := slices.DeleteFunc(slices.Clone(candidates), func(d rune) bool { return !fits(header, read, d) })
	switch {
	case len(fitting) == 0: // the reader will name the row that does not fit
		return candidates[0], read, nil
	case len(fitting) > 1 && strings.TrimSpace(read) != "":
		return 0, "", fmt.Errorf("both %q and %q could separate the cells: give --delimiter", fitting[0], fitting[1])
	}
	return fitting[0], read, nil
}

// delimitersOf returns the delimiters that a header has outside quotes, the commonest first.
func delimitersOf(header string) []rune {
	var unquoted strings.Builder
	for i, piece := range strings.SplitN(header, `"`, 2*maxCells) {
		if i%2 == 0 {
			unquoted.WriteString(piece)
		}
	}
	count := func(d rune) int { return strings.Count(unquoted.String(), string(d)) }
	found := slices.DeleteFunc([]rune(delimiters), func(d rune) bool { return count(d) == 0 })
	slices.SortStableFunc(found, func(a, b rune) int { return count(b) - count(a) })
	return found
}

// sharedDelimiter returns a delimiter that two cells have equally often, or 0. They can have a comma only
// because they were quoted.
func sharedDelimiter(a, b string) rune {
	for _, d := range delimitersOf(a) {
		if d != ',' && strings.Count(a, string(d)) == strings.Count(b, string(d)) {
			return d
		}
	}
	return 0
}

// readSample returns whole rows, unless a quoted cell is longer than sampleBytes.
func readSample(r *bufio.Reader) (string, error) {
	var sample strings.Builder
	quotes := 0
	for lines := 0; sample.Len() < sampleBytes && (lines < sampleLines || quotes%2 == 1); lines++ {
		line, err := r.ReadString('\n')
		sample.WriteString(line)
		quotes += strings.Count(line, `"`)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return "", err
		}
	}
	return sample.String(), nil
}

// fits reports whether a delimiter gives each row of the sample as many cells as the header.
func fits(header, sample string, delimiter rune) bool {
	if strings.Count(header, string(delimiter)) > maxCells || strings.Count(sample, string(delimiter)) > sampleBytes {
		return false // parsing would take too much memory
	}
	parser := newParser(header, strings.NewReader(sample), delimiter)
	names, err := parser.Read()
	for err == nil {
		var cells []string
		cells, err = parser.Read()
		blank := strings.Trim(strings.Join(cells, ""), delimiters+" ") == ""
		if err == nil && !blank && len(cells) != len(names) {
			return false
		}
	}
	cutShort := len(sample) >= sampleBytes && parser.InputOffset() == int64(len(header)+len(sample))
	return errors.Is(err, io.EOF) || cutShort
}
