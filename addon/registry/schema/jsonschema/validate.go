package jsonschema

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// bytesPerStep is how much of a string or number counts as one step when it is read.
const bytesPerStep = 16

// errNoMatch replaces the description of a mismatch that nobody will read.
var errNoMatch = errors.New("the value does not match")

// A validator checks one document.
type validator struct {
	budget          schema.Budget
	tracksEvaluated bool

	// exceeded is the limit that ended the validation. It overrides every verdict, because "not" and
	// "anyOf" would turn a mere mismatch into a pass.
	exceeded error
	trials   int         // the calls of passes in progress
	scope    []*resource // of each call of check in progress, outermost first
}

// evaluated marks the elements or members of a value that some keyword has checked. It is nil if no
// keyword asks.
type evaluated []bool

func (e evaluated) mark(i int) {
	if e != nil {
		e[i] = true
	}
}

func (v *validator) spend(steps int) bool {
	if !v.budget.Spend(steps) && v.exceeded == nil {
		v.exceeded = schema.ErrPayloadSteps
	}
	return v.exceeded == nil
}

func (v *validator) mismatch(format string, args ...any) error {
	if v.trials > 0 {
		return errNoMatch
	}
	return fmt.Errorf(format, args...)
}

// passes reports whether the value matches a schema that it need not match.
func (v *validator) passes(n *node, value *jsontree.Value, seen evaluated) bool {
	v.trials++
	err := v.check(n, value, seen)
	v.trials--
	return err == nil
}

// check validates a value. If it matches, what the node has evaluated is added to seen.
func (v *validator) check(n *node, value *jsontree.Value, seen evaluated) error {
	if len(v.scope) >= schema.MaxComparisonDepth && v.exceeded == nil {
		v.exceeded = schema.Exceeded("validation goes more than %d subschemas deep", schema.MaxComparisonDepth)
	}
	if !v.spend(1 + len(value.Text)/bytesPerStep) {
		return v.exceeded
	}
	if n.never {
		return v.mismatch("the schema allows no value here")
	}
	var own evaluated
	if v.tracksEvaluated && (seen != nil || n.unevaluatedItems != nil || n.unevaluatedProperties != nil) {
		v.spend(len(value.Items))
		own = make(evaluated, len(value.Items))
	}
	v.scope = append(v.scope, n.resource)
	err := v.checkKeywords(n, value, own)
	v.scope = v.scope[:len(v.scope)-1]
	if err != nil {
		return err
	}
	for i, marked := range own {
		if marked {
			seen.mark(i)
		}
	}
	return nil
}

// checkKeywords checks the keywords of arrays and objects last, since "unevaluated" depends on all
// the others.
func (v *validator) checkKeywords(n *node, value *jsontree.Value, seen evaluated) error {
	if n.types != nil && !hasType(value, n.types) {
		if v.trials > 0 {
			return errNoMatch
		}
		return fmt.Errorf("expected %s, got %s", strings.Join(n.types, " or "), value.Describe())
	}
	for _, allowed := range [...]*valueSet{n.enum, n.constant} {
		if allowed != nil && !allowed.members[v.identity(value)] {
			return v.mismatch("%s is not among the allowed values (%s)", described{value}, allowed)
		}
	}
	if err := v.checkReferences(n, value, seen); err != nil {
		return err
	}
	if err := v.checkCombinations(n, value, seen); err != nil {
		return err
	}
	switch value.Kind {
	case jsontree.Number:
		return v.checkNumber(n, value)
	case jsontree.String:
		return v.checkString(n, value)
	case jsontree.Array:
		return v.checkArray(n, value, seen)
	case jsontree.Object:
		return v.checkObject(n, value, seen)
	default:
		return nil
	}
}

// described puts off describing a value until a message is formatted.
type described struct{ value *jsontree.Value }

func (d described) String() string { return d.value.Describe() }

func hasType(value *jsontree.Value, types []string) bool {
	return slices.Contains(types, value.Kind.String()) ||
		value.Kind == jsontree.Number && slices.Contains(types, "integer") && parseNumber(value.Text).isInteger()
}

func (v *validator) identity(value *jsontree.Value) string {
	id := identity(value)
	if len(value.Items) > 0 {
		v.spend(len(id))
	}
	return id
}

func (v *validator) checkReferences(n *node, value *jsontree.Value, seen evaluated) error {
	if n.ref != nil {
		if err := v.check(n.ref, value, seen); err != nil {
			return err
		}
	}
	if n.dynamicRef == nil {
		return nil
	}
	target := n.dynamicRef.target
	if anchor := n.dynamicRef.anchor; anchor != "" {
		if !v.spend(len(v.scope) * (1 + min(len(anchor)/bytesPerStep, schema.BaseSteps))) {
			return v.exceeded
		}
		if i := slices.IndexFunc(v.scope, func(r *resource) bool { return r.dynamicAnchors[anchor] != nil }); i >= 0 {
			target = v.scope[i].dynamicAnchors[anchor]
		}
	}
	return v.check(target, value, seen)
}

func (v *validator) checkCombinations(n *node, value *jsontree.Value, seen evaluated) error {
	for _, part := range n.allOf {
		if err := v.check(part, value, seen); err != nil {
			return err
		}
	}
	if n.anyOf != nil && v.countMatches(n.anyOf, value, seen, 1) == 0 {
		return v.explainNoMatch("anyOf", n.anyOf, value)
	}
	if n.oneOf != nil {
		switch matches := v.countMatches(n.oneOf, value, seen, 2); {
		case matches == 0:
			return v.explainNoMatch("oneOf", n.oneOf, value)
		case matches > 1:
			return v.mismatch(`%s matches more than one schema of "oneOf"`, described{value})
		}
	}
	if n.not != nil && v.passes(n.not, value, nil) {
		return v.mismatch(`%s matches the schema of "not"`, described{value})
	}
	if n.condition == nil {
		return nil
	}
	consequence := n.otherwise
	if v.passes(n.condition, value, seen) {
		consequence = n.then
	}
	if consequence == nil {
		return nil
	}
	return v.check(consequence, value, seen)
}

// countMatches stops at enough matches, unless the others may still evaluate something.
func (v *validator) countMatches(branches []*node, value *jsontree.Value, seen evaluated, enough int) int {
	matches := 0
	for _, branch := range branches {
		if v.passes(branch, value, seen) {
			matches++
		}
		if matches == enough && seen == nil || v.exceeded != nil {
			break
		}
	}
	return matches
}

// explainNoMatch returns the fault in the only branch of the value's type, if there is such a branch.
func (v *validator) explainNoMatch(keyword string, branches []*node, value *jsontree.Value) error {
	if v.trials > 0 || v.exceeded != nil {
		return errNoMatch
	}
	candidates := slices.DeleteFunc(slices.Clone(branches), func(branch *node) bool {
		for branch.types == nil && branch.ref != nil {
			branch = branch.ref
		}
		return branch.types != nil && !hasType(value, branch.types)
	})
	if len(candidates) == 1 {
		if err := v.check(candidates[0], value, nil); err != nil {
			return err
		}
	}
	return fmt.Errorf("%s matches no schema of %q", value.Describe(), keyword)
}

func (v *validator) checkNumber(n *node, value *jsontree.Value) error {
	if !n.constrainsNumbers() {
		return nil
	}
	switch x := parseNumber(value.Text); {
	case n.minimum != nil && x.compare(*n.minimum) < 0:
		return v.mismatch("%s is less than the minimum, %s", described{value}, n.minimum)
	case n.maximum != nil && x.compare(*n.maximum) > 0:
		return v.mismatch("%s is greater than the maximum, %s", described{value}, n.maximum)
	case n.exclusiveMinimum != nil && x.compare(*n.exclusiveMinimum) <= 0:
		return v.mismatch("%s is not greater than %s", described{value}, n.exclusiveMinimum)
	case n.exclusiveMaximum != nil && x.compare(*n.exclusiveMaximum) >= 0:
		return v.mismatch("%s is not less than %s", described{value}, n.exclusiveMaximum)
	case n.multipleOf == nil:
		return nil
	case !v.spend(x.divisionSteps(*n.multipleOf)):
		return v.exceeded
	case !x.isMultipleOf(*n.multipleOf):
		return v.mismatch("%s is not a multiple of %s", described{value}, n.multipleOf)
	}
	return nil
}

func (v *validator) checkCount(what string, count, least, most int) error {
	switch {
	case count < least:
		return v.mismatch("the number of %s is %d, and the minimum is %d", what, count, least)
	case most != absent && count > most:
		return v.mismatch("the number of %s is %d, and the maximum is %d", what, count, most)
	}
	return nil
}

func (v *validator) checkString(n *node, value *jsontree.Value) error {
	if n.minLength != absent || n.maxLength != absent {
		if err := v.checkCount("characters", utf8.RuneCountInString(value.Text), n.minLength, n.maxLength); err != nil {
			return err
		}
	}
	if n.pattern != nil && !v.matches(n.pattern, value.Text) {
		return v.mismatch("%s does not match the pattern %q", described{value}, schema.Abbreviate(n.pattern.text))
	}
	return nil
}

func (v *validator) matches(p *pattern, text string) bool {
	matched, err := p.matches(text, v.spend)
	if err != nil {
		v.exceeded = err
	}
	return matched
}
