package avro

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// A reading is one way to take a JSON value as a union's: a branch, and the value for it.
type reading struct {
	branch int
	value  *jsontree.Value
	loss   int // set by preferExact: 0 if the branch keeps the value, and more the less it keeps
}

// readings returns the ways to take v, with the one that Decode prints first.
func (e *encoder) readings(union *node, v *jsontree.Value) (all []reading, wrapped bool) {
	for i, branch := range union.branches {
		if (branch.kind == kindNull) == (v.Kind == jsontree.Null) {
			all = append(all, reading{branch: i, value: v})
		}
	}
	if len(all) > 1 && !e.inDefault { // Avro gives a default to the first branch that fits
		preferExact(union, v, all)
	}
	if e.inDefault || v.Kind != jsontree.Object || len(v.Items) != 1 {
		return all, false
	}
	branch, wrapped := union.positions[v.Items[0].Key]
	switch {
	case !wrapped:
		return all, false
	case union.isOptional():
		return append(all, reading{branch: branch, value: &v.Items[0]}), true
	default:
		return slices.Insert(all, 0, reading{branch: branch, value: &v.Items[0]}), true
	}
}

func (e *encoder) union(n *node, v *jsontree.Value, depth int) error {
	if !e.budget.Spend(len(n.branches)) {
		return schema.ErrPayloadSteps
	}
	readings, wrapped := e.readings(n, v)
	start, seen := len(e.out), e.seen
	var cause error // of the reading that the user most likely meant
	for _, r := range readings {
		e.varint(r.branch)
		outer := e.inWrapper
		e.inWrapper = outer || r.value != v && n.isOptional()
		err := e.value(n.branches[r.branch], r.value, depth)
		e.inWrapper = outer
		if err == nil || errors.Is(err, schema.ErrTooComplex) {
			return err
		}
		e.out = e.out[:start]
		e.seen = seen
		if len(readings) == 1 || wrapped && r.value != v {
			cause = err
		}
	}
	if cause != nil {
		return cause
	}
	return fmt.Errorf("%s fits no branch of the union (%s)", v.Describe(), listOf(n.branches, (*node).label))
}

// preferExact moves the branches that would change the bare value v to the end: a decimal for printable
// text, and a double and then a float for a number that they would round.
func preferExact(union *node, v *jsontree.Value, all []reading) {
	isText := v.Kind == jsontree.String && !strings.ContainsFunc(v.Text, unicode.IsControl)
	for i, r := range all {
		switch branch := union.branches[r.branch]; {
		case branch.logical.precision > 0 && isText, branch.kind == kindDouble && rounds(branch, v):
			all[i].loss = 1
		case branch.kind == kindFloat && rounds(branch, v):
			all[i].loss = 2
		}
	}
	slices.SortStableFunc(all, func(a, b reading) int { return a.loss - b.loss })
}

// rounds reports whether a float or a double would read back as another number than v.
func rounds(n *node, v *jsontree.Value) bool {
	if v.Kind != jsontree.Number {
		return false
	}
	number, _ := strconv.ParseFloat(v.Text, n.bits()) // infinite if out of range
	return significantDigits(strconv.FormatFloat(number, 'e', -1, n.bits())) != significantDigits(v.Text)
}

func significantDigits(number string) string {
	mantissa, _, _ := strings.Cut(strings.ToLower(number), "e")
	return strings.Trim(strings.Replace(mantissa, ".", "", 1), "-0")
}
