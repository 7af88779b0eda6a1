package metrics

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"sluice/internal/assert"
)

// A sheet holds the series of metrics that have the same labels: a column for each metric, and a
// line for each set of label values. The eight series of a partition thus cost one key and one
// place in the order.
type sheet struct {
	labels []string // their names
	merges []merge  // of each column
	summed uint8    // has bit i if label i is summed over

	lines    []line
	isSorted bool      // by sorted, until clear
	values   []float64 // len(merges) for each line
	series   int       // the values that are set

	// index has the position in lines of each key. It is nil unless a label is summed over: until then,
	// keys seldom repeat, and one that does gets another line.
	index map[string]int

	// A source sends the metrics of one partition or group in a row. lastLine is the position of
	// lastLabels, unless lines is empty.
	lastLabels []string
	lastLine   int
	key        []byte // scratch
}

type line struct {
	// key has the label values, each followed by labelEnd. A label that is summed over is empty.
	key   string
	first int    // its place in sheet.values
	isSet uint64 // has a bit for each column with a value
}

// labelEnd does not occur in UTF-8.
const labelEnd = "\xff"

// A merge says what becomes of series that differ only in a label that is summed over.
type merge int8

const (
	bySum merge = iota
	byMaximum
)

func (s *sheet) isSummed(label int) bool { return s.summed&(1<<label) != 0 }

// keyOf returns the key of label values. It is valid until the next call.
func (s *sheet) keyOf(labels []string) []byte {
	s.key = s.key[:0]
	for i, value := range labels {
		if !s.isSummed(i) {
			s.key = append(s.key, label(value)...)
		}
		s.key = append(s.key, labelEnd...)
	}
	return s.key
}

// splitKey appends the label values of a key to labels.
func splitKey(labels []string, key string) []string {
	for key != "" {
		end := strings.IndexByte(key, labelEnd[0])
		labels = append(labels, key[:end])
		key = key[end+1:]
	}
	return labels
}

// lineOf finds or adds the line of label values. It is valid until the next call.
func (s *sheet) lineOf(labels []string) *line {
	if len(labels) != len(s.labels) {
		assert.That(false, "%d values for the labels %v", len(labels), s.labels)
	}
	if s.isLast(labels) {
		return &s.lines[s.lastLine]
	}
	key := s.keyOf(labels)
	at, exists := s.index[string(key)]
	if !exists {
		at = s.addLine(string(key))
	}
	s.lastLabels = append(s.lastLabels[:0], labels...)
	s.lastLine = at
	return &s.lines[at]
}

func (s *sheet) isLast(labels []string) bool {
	if len(s.lines) == 0 {
		return false
	}
	for i, value := range labels {
		if !s.isSummed(i) && value != s.lastLabels[i] {
			return false
		}
	}
	return true
}

func (s *sheet) addLine(key string) (at int) {
	at = len(s.lines)
	if at == cap(s.lines) { // append grows large slices by a quarter, which leaves four times their size as garbage
		s.lines = slices.Grow(s.lines, at)
		s.values = slices.Grow(s.values, (cap(s.lines)-at)*len(s.merges))
	}
	if s.index != nil {
		s.index[key] = at
	}
	s.lines = append(s.lines, line{key: key, first: len(s.values)})
	for range s.merges {
		s.values = append(s.values, 0)
	}
	return at
}

// add sets a value, or merges it with the one that is set.
func (s *sheet) add(l *line, column int, value float64) (isNew bool) {
	held := &s.values[l.first+column]
	switch {
	case !l.has(column):
		*held = value
		l.isSet |= 1 << column
		s.series++
		return true
	case s.summed == 0:
		// The series is repeated; see sorted.
	case s.merges[column] == byMaximum:
		*held = max(*held, value)
	default:
		*held += value
	}
	return false
}

func (l *line) has(column int) bool { return l.isSet&(1<<column) != 0 }

// sumOver merges the series that differ only in a label, including those that are still to come.
func (s *sheet) sumOver(label string) {
	lines, values := s.lines, s.values
	s.summed |= 1 << slices.Index(s.labels, label)
	s.clear()
	var labels []string
	for _, old := range lines {
		labels = splitKey(labels[:0], old.key)
		merged := s.lineOf(labels)
		for column := range s.merges {
			if old.has(column) {
				s.add(merged, column, values[old.first+column])
			}
		}
	}
}

func (s *sheet) clear() {
	*s = sheet{labels: s.labels, merges: s.merges, summed: s.summed}
	if s.summed != 0 {
		s.index = map[string]int{}
	}
}

// keptLabels returns the positions of the labels that are not summed over, sorted by their names.
func (s *sheet) keptLabels() (kept []int) {
	for i := range s.labels {
		if !s.isSummed(i) {
			kept = append(kept, i)
		}
	}
	slices.SortFunc(kept, func(a, b int) int { return strings.Compare(s.labels[a], s.labels[b]) })
	return kept
}

// sorted yields the keys and values of a column in order. Nothing may be added until clear.
func (s *sheet) sorted(column int) iter.Seq2[string, float64] {
	if !s.isSorted {
		s.isSorted = true
		slices.SortFunc(s.lines, func(a, b line) int { return cmp.Or(compareKeys(a.key, b.key), a.first-b.first) })
	}
	return func(yield func(string, float64) bool) {
		var previous *line
		for i := range s.lines {
			l := &s.lines[i]
			// Clients choose some label values, and two can have one escaped form. Prometheus would
			// refuse the second series.
			isRepeated := previous != nil && previous.key == l.key
			if !l.has(column) || isRepeated {
				continue
			}
			if !yield(l.key, s.values[l.first+column]) {
				return
			}
			previous = l
		}
	}
}

// compareKeys orders series by their label values.
func compareKeys(a, b string) int {
	for len(a) >= 8 && len(b) >= 8 && a[:8] == b[:8] { // names often have a long prefix in common
		a, b = a[8:], b[8:]
	}
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return int(a[i]+1) - int(b[i]+1) // labelEnd wraps to 0, so a prefix comes first
		}
	}
	return len(a) - len(b)
}
