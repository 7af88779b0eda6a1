// Package hocon reads HOCON, the format of Typesafe Config: objects that merge, paths as keys,
// concatenation, substitutions and includes. It has no state, and opens no file itself.
//
// It differs from that library in two ways. A list is checked, but its elements are not kept. An include
// from Java's class path is skipped, and one of a URL or of Java properties is an error.
//
// It exists because the Go library github.com/gurkankaymak/hocon misreads ordinary ElasticMQ files without an
// error, which would declare the wrong queues: it drops the leading digits of a key, and the line after
// a comment that holds a URL. A library that passes this package's tests can replace it.
package hocon

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"time"
)

// Limits on a document.
const (
	MaxBytes = 1 << 20 // of its text
	maxDepth = 100     // of objects, lists and chains of substitutions
	maxSteps = 1 << 20 // the values and joined bytes that resolving it takes; substitutions multiply them
)

// Kind is the type of a Value.
type Kind int8

// The kinds. Numbers and booleans are Text, as any text converts to them.
const (
	Null Kind = iota
	Text
	List
	Object
)

// Value is a resolved value. The zero Value stands for one that is absent.
type Value struct {
	Kind   Kind
	Line   int // of its last definition
	Text   string
	Fields map[string]Value // without those that are null
}

// Error is a mistake in a document, or a warning.
type Error struct {
	Line    int
	Message string
}

func (e *Error) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Message) }

func newError(line int, format string, args ...any) *Error {
	return &Error{line, fmt.Sprintf(format, args...)}
}

func errorAt(line int, format string, args ...any) error { return newError(line, format, args...) }

// Document is a text and its surroundings.
type Document struct {
	Text string
	Path string // relative includes are beside it
	// Environ has the form of os.Environ, and the substitutions that the document does not define.
	Environ  []string
	ReadFile func(path string) ([]byte, error) // for includes
}

// Parse returns a document's root object and the includes that had no effect, or an *Error.
func Parse(d Document) (v Value, warnings []Error, err error) {
	in := &includes{read: d.ReadFile}
	root, err := parse(d.Text, d.Path, in)
	if err != nil {
		return Value{}, nil, err
	}
	r := resolver{root: root, environ: d.Environ}
	v, err = r.resolve([]*node{root})
	return v, in.warnings, err
}

// Bool returns the value as a boolean, and false for ok if it is not one.
func (v Value) Bool() (value, ok bool) {
	switch v.Text {
	case "true", "yes", "on":
		return true, true
	case "false", "no", "off":
		return false, true
	}
	return false, false
}

var (
	durationText = regexp.MustCompile(`^[\s\pZ]*([-+]?[\d.]+(?:[eE][-+]?\d+)?)[\s\pZ]*([a-z]*)[\s\pZ]*$`)
	// durationUnits has the short name of each unit, and the long ones, which may have a plural.
	durationUnits = map[time.Duration]*regexp.Regexp{
		time.Nanosecond:  regexp.MustCompile(`^(ns|nano(second)?s?)$`),
		time.Microsecond: regexp.MustCompile(`^(us|micro(second)?s?)$`),
		time.Millisecond: regexp.MustCompile(`^(|ms|milli(second)?s?)$`),
		time.Second:      regexp.MustCompile(`^(s|seconds?)$`),
		time.Minute:      regexp.MustCompile(`^(m|minutes?)$`),
		time.Hour:        regexp.MustCompile(`^(h|hours?)$`),
		24 * time.Hour:   regexp.MustCompile(`^(d|days?)$`),
	}
)

// Duration returns the value as a duration, such as 10 seconds. A bare number is in milliseconds.
func (v Value) Duration() (d time.Duration, ok bool) {
	parts := durationText.FindStringSubmatch(v.Text)
	if parts == nil {
		return 0, false
	}
	count, err := strconv.ParseFloat(parts[1], 64)
	for unit, names := range durationUnits {
		if nanoseconds := count * float64(unit); names.MatchString(parts[2]) {
			return time.Duration(nanoseconds), err == nil && math.Abs(nanoseconds) < math.MaxInt64
		}
	}
	return 0, false
}
