package jsonschema

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"sluice/addon/registry/schema"
)

// A pattern is a regular expression. Matching takes linear time, which rules out lookaround and
// backreferences. A schema with those is valid, but a string cannot be checked against it.
type pattern struct {
	text string
	// At most one of compiled and long is set, and neither if the pattern uses an unsupported feature.
	compiled     *regexp.Regexp
	long         *syntax.Prog // for more repetitions than package regexp accepts
	instructions int
}

// patternBudgets are the instructions that are left for a schema's patterns. Those with many
// repetitions have their own, because exceeding it does not make the schema invalid.
type patternBudgets struct{ usual, long schema.Budget }

// compilePattern takes the pattern's size from the instructions that are left for its schema.
func compilePattern(text string, left *patternBudgets) (*pattern, error) {
	errTooLarge := schema.Exceeded("the schema's patterns are larger than %d instructions", schema.MaxPatternInstructions)
	translated := translateEscapes(text)
	if !left.usual.Spend(parsingCost(translated)) {
		return nil, errTooLarge
	}
	tree, err := syntax.Parse(translated, syntax.Perl)
	if fault, ok := errors.AsType[*syntax.Error](err); ok {
		switch fault.Code {
		case syntax.ErrMissingBracket, syntax.ErrMissingParen, syntax.ErrUnexpectedParen, syntax.ErrMissingRepeatArgument, syntax.ErrTrailingBackslash:
			return nil, fmt.Errorf("the pattern is not a regular expression: %s", fault.Code)
		case syntax.ErrLarge, syntax.ErrNestingDepth:
			return nil, errTooLarge
		case syntax.ErrInvalidRepeatSize:
			p := &pattern{text: text}
			p.long, p.instructions = compileLong(translated, &left.long)
			return p, nil
		default:
			return &pattern{text: text}, nil
		}
	}
	p := &pattern{text: text, instructions: instructions(tree)}
	if !left.usual.Spend(p.instructions) {
		return nil, errTooLarge
	}
	p.compiled, err = regexp.Compile(translated)
	return p, err
}

// parsingCost estimates, in instructions, the work that comes before there is a program to measure.
// A Unicode class expands to hundreds of ranges, and under the flag (?i) the parser visits every
// character of a range.
func parsingCost(text string) int {
	const classCost, wideRangeCost = 100, 2000
	cost := len(text) + classCost*strings.Count(strings.ToLower(text), `\p`)
	isWide := strings.Contains(text, `\x{`) || utf8.RuneCountInString(text) < len(text)
	for _, group := range strings.Split(text, "(?")[1:] {
		if isWide && strings.HasPrefix(strings.TrimLeft(group, "msU"), "i") {
			return cost + wideRangeCost*min(strings.Count(text, "-"), schema.MaxPatternInstructions)
		}
	}
	return cost
}

// instructions estimates the size of the program, with counted repetitions written out. It stops
// counting above the limit.
func instructions(tree *syntax.Regexp) int {
	size := 1
	if tree.Op == syntax.OpLiteral {
		size = len(tree.Rune)
	}
	for _, sub := range tree.Sub {
		size += instructions(sub)
	}
	if tree.Op == syntax.OpRepeat {
		return int(min(int64(size)*int64(max(tree.Min, tree.Max, 1)), schema.MaxPatternInstructions+1))
	}
	return size
}

// translateEscapes rewrites ECMAScript's \uXXXX as Go's \x{XXXX}.
func translateEscapes(text string) string {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(text, `\`)
		out.WriteString(before)
		switch {
		case !found:
			return out.String()
		case after == "":
			return out.String() + `\`
		case after[0] == 'u' && len(after) > 4:
			out.WriteString(`\x{` + after[1:5] + `}`)
			text = after[5:]
		default:
			out.WriteString(`\` + after[:1])
			text = after[1:]
		}
	}
}

// matches reports whether the pattern occurs in a text. It is false if spend refuses the steps.
func (p *pattern) matches(text string, spend func(steps int) bool) (bool, error) {
	switch {
	case p.long != nil:
		return matchLong(p.long, text, spend), nil
	case p.compiled == nil:
		return false, schema.Exceeded("the pattern %q cannot be checked: it repeats too often, or needs lookaround, a backreference or another feature that RE2 lacks", schema.Abbreviate(p.text))
	}
	worstCase := int64(p.instructions) * int64(len(text)) / schema.PatternWorkPerStep
	return spend(1+int(min(worstCase, schema.MaxSteps))) && p.compiled.MatchString(text), nil
}
