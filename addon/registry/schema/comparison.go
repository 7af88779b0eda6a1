package schema

import (
	"fmt"
	"strings"
)

// The formats share this bookkeeping when they compare two schemas: the budget, the path to the current
// field, the differences, and the treatment of recursive types. A Walk belongs to one comparison on one
// goroutine.

// Walk is a comparison of two graphs of types, whose nodes have the type N.
//
// A pair of nodes is assumed compatible from the moment its comparison begins, which ends the
// recursion. An assumption can turn out wrong, and then so can every verdict of "compatible" that
// was reached meanwhile. Outside a trial that does not matter, since the whole comparison has
// failed. A failed trial forgets all that it assumed. A verdict of "incompatible" always stands.
type Walk[N comparable] struct {
	// Reader and Writer are what descriptions call the two schemas: "new" and "old", or the reverse.
	Reader, Writer string

	budget Budget
	err    error // the limit that was exceeded; once set, Visit compares nothing
	depth  int   // the calls of Visit in progress
	trials int   // the calls of Try in progress; differences are recorded only while it is 0
	path   []string

	visited map[pair[N]]bool // the pairs in trail
	trail   []pair[N]        // the pairs begun outside failed trials, in order
	failed  map[pair[N]]bool // the pairs known to be incompatible

	failures    int // grows with each incompatibility met outside failed trials
	differences []Difference
}

type pair[N comparable] struct{ reader, writer N }

// NewWalk begins a comparison.
func NewWalk[N comparable](rules Rules) *Walk[N] {
	w := &Walk[N]{
		Reader: "new", Writer: "old", budget: MaxComparisonSteps,
		visited: map[pair[N]]bool{}, failed: map[pair[N]]bool{},
	}
	if rules.ReaderIsOld {
		w.Reader, w.Writer = w.Writer, w.Reader
	}
	return w
}

// Spend charges steps to the budget, and reports whether the comparison may go on.
func (w *Walk[N]) Spend(steps int) bool {
	if !w.budget.Spend(steps) {
		w.Abort(Exceeded("comparing the schemas takes more than %d steps", MaxComparisonSteps))
	}
	return w.err == nil
}

// Abort ends the comparison with err, unless it has already ended.
func (w *Walk[N]) Abort(err error) {
	if w.err == nil {
		w.err = err
	}
}

// Visit calls compare unless the verdict for the pair is known or assumed. It reports whether the
// pair is compatible.
func (w *Walk[N]) Visit(reader, writer N, compare func()) bool {
	if w.depth >= MaxComparisonDepth {
		w.Abort(Exceeded("comparing the schemas goes more than %d types deep", MaxComparisonDepth))
	}
	if !w.Spend(1) {
		return false
	}
	p := pair[N]{reader, writer}
	// A pair that has failed only in a trial is compared again outside one, to record the reasons.
	if w.failed[p] && (w.trials > 0 || w.visited[p]) {
		w.failures++
		return false
	}
	if w.visited[p] {
		return true
	}
	w.visited[p] = true
	w.trail = append(w.trail, p)

	before := w.failures
	w.depth++
	compare()
	w.depth--
	if w.failures > before {
		w.failed[p] = true
	}
	return w.failures == before
}

// Try reports whether compare finds no difference, and records none.
func (w *Walk[N]) Try(compare func()) bool {
	failures, begun := w.failures, len(w.trail)
	w.trials++
	compare()
	w.trials--
	if w.failures == failures {
		return true
	}
	for _, p := range w.trail[begun:] {
		delete(w.visited, p)
	}
	w.trail = w.trail[:begun]
	w.failures = failures
	return false
}

// In calls compare with one more step in the path: a field's name, or an index in brackets.
func (w *Walk[N]) In(step string, compare func()) {
	w.path = append(w.path, step)
	compare()
	w.path = w.path[:len(w.path)-1]
}

// Report records a difference at the current path. In the text, {reader} and {writer} stand for
// "the new schema" and "the old schema", or the reverse.
func (w *Walk[N]) Report(kind, format string, args ...any) {
	w.ReportInfo(kind, "", format, args...)
}

// ReportInfo is Report with the difference's additional information.
func (w *Walk[N]) ReportInfo(kind, info, format string, args ...any) {
	w.failures++
	if w.trials > 0 || len(w.differences) >= MaxDifferences {
		return
	}
	format = strings.ReplaceAll(format, "{reader}", "the "+w.Reader+" schema")
	format = strings.ReplaceAll(format, "{writer}", "the "+w.Writer+" schema")
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			args[i] = Abbreviate(text)
		}
	}
	description := w.place() + ": " + fmt.Sprintf(format, args...)
	w.differences = append(w.differences, Difference{Kind: kind, Description: description, Info: Abbreviate(info)})
}

// ReportCause records one difference of the given kind, with the description of the first that
// explain finds. It reports whether explain found one.
func (w *Walk[N]) ReportCause(kind string, explain func()) bool {
	if w.trials > 0 {
		return false
	}
	recorded := len(w.differences)
	explain()
	if len(w.differences) == recorded {
		return false
	}
	w.differences = w.differences[:recorded+1]
	w.differences[recorded].Kind = kind
	return true
}

func (w *Walk[N]) place() string {
	if len(w.path) == 0 {
		return "top level"
	}
	var place strings.Builder
	for i, step := range w.path {
		if i > 0 && !strings.HasPrefix(step, "[") {
			place.WriteByte('.')
		}
		place.WriteString(Abbreviate(step))
	}
	return Abbreviate(place.String())
}

// Result returns the differences, or the error of an exceeded limit.
func (w *Walk[N]) Result() ([]Difference, error) {
	if w.err != nil {
		return nil, w.err
	}
	return w.differences, nil
}
