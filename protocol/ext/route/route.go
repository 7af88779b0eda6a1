// Package route matches records against a queue's bindings, with the semantics of AMQP's topic and
// headers exchanges. Matching takes time linear in the size of the key and the headers.
//
// Concurrency: a Filter is immutable.
package route

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"sluice/protocol/record"
)

const (
	maxBindings = 256 // key patterns, and header conditions
	maxWords    = 63  // of a pattern, so that its states fit a uint64
)

// Filter selects the records that match one of its key patterns and its header conditions. The zero
// value selects all.
type Filter struct {
	patterns   []pattern
	conditions []condition
	anyHeader  bool
}

// Compile parses key patterns and header conditions, which are NAME=VALUE or NAME. With anyHeader
// one condition is enough.
func Compile(keys, headers []string, anyHeader bool) (Filter, error) {
	if max(len(keys), len(headers)) > maxBindings {
		return Filter{}, fmt.Errorf("the list has more than %d entries", maxBindings)
	}
	f := Filter{anyHeader: anyHeader}
	for _, text := range keys {
		p, err := compilePattern(text)
		if err != nil {
			return Filter{}, err
		}
		f.patterns = append(f.patterns, p)
	}
	for _, text := range headers {
		var c condition
		c.name, c.value, c.hasValue = strings.Cut(text, "=")
		if c.name == "" {
			return Filter{}, fmt.Errorf("condition %q must be NAME=VALUE or NAME", text)
		}
		f.conditions = append(f.conditions, c)
	}
	return f, nil
}

// Matches reports whether the filter selects a record.
func (f *Filter) Matches(key []byte, headers []record.Header) bool {
	if len(f.patterns) > 0 && !slices.ContainsFunc(f.patterns, func(p pattern) bool { return p.matches(key) }) {
		return false
	}
	met := 0
	for _, c := range f.conditions {
		if slices.ContainsFunc(headers, c.matches) {
			met++
		}
	}
	return met == len(f.conditions) || f.anyHeader && met > 0
}

type condition struct {
	name, value string
	hasValue    bool
}

func (c condition) matches(h record.Header) bool {
	return h.Key == c.name && (!c.hasValue || string(h.Value) == c.value)
}

// pattern is a bit-parallel automaton. State i means that the first i words have been matched.
type pattern struct {
	literals      map[string]uint64 // the states that each word advances
	stars, hashes uint64
	final         uint64
}

func compilePattern(text string) (pattern, error) {
	p := pattern{literals: map[string]uint64{}, final: 1}
	if text == "" || strings.Count(text, ".") >= maxWords {
		return p, fmt.Errorf("a pattern must have 1 to %d words", maxWords)
	}
	for word := range strings.SplitSeq(text, ".") {
		switch {
		case word == "#" && p.hashes&(p.final>>1) != 0:
			continue // #.# equals #, so matches never has to skip two states
		case word == "#":
			p.hashes |= p.final
		case word == "*":
			p.stars |= p.final
		case strings.ContainsAny(word, "*#"):
			return p, fmt.Errorf("in pattern %q, * and # must be whole words between dots", text)
		default:
			p.literals[word] |= p.final
		}
		p.final <<= 1
	}
	return p, nil
}

// matches treats a null or empty key as having no words.
func (p pattern) matches(key []byte) bool {
	states := 1 | (p.hashes&1)<<1
	for more := len(key) > 0; more && states != 0; {
		var word []byte
		word, key, more = bytes.Cut(key, []byte("."))
		states = (states&(p.stars|p.literals[string(word)]))<<1 | states&p.hashes
		states |= (states & p.hashes) << 1
	}
	return states&p.final != 0
}
