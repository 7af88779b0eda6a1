package jsonschema

// Package regexp refuses a repetition count above 1,000, and nested counts with such a product, but
// ^.{1,2048}$ is a common way to bound a length. This file compiles and runs such patterns.

import (
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"sluice/addon/registry/schema"
)

// countOrQuoted matches a count, or else an escape or a class, in which braces are no count.
var countOrQuoted = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\{\d+(?:,\d*)?\}\??|\\[pPx]\{[^}]*\}|\\.|\[(?:\\.|[^\]\\])*\]`)
})

// compileLong returns a pattern's program and its size, or nil if it is invalid or exceeds the budget.
// The parser sees each count as a star and an empty group, whose name says which count to put back.
func compileLong(text string, left *schema.Budget) (*syntax.Prog, int) {
	counts := map[string]string{}
	tree, err := syntax.Parse(countOrQuoted().ReplaceAllStringFunc(text, func(token string) string {
		if token[0] != '{' {
			return token
		}
		name := "count_" + strconv.Itoa(len(counts))
		counts[name] = strings.Trim(token, "{}?")
		return "*(?P<" + name + ">)"
	}), syntax.Perl)
	if err != nil {
		return nil, 0
	}
	restoreCounts(tree, counts)
	size := instructions(tree)
	if len(counts) > 0 || !left.Spend(size) {
		return nil, 0
	}
	program, err := syntax.Compile(tree.Simplify())
	if err != nil {
		return nil, 0
	}
	return program, size
}

// restoreCounts removes from counts those that it has put back.
func restoreCounts(tree *syntax.Regexp, counts map[string]string) {
	for i, sub := range tree.Sub {
		restoreCounts(sub, counts)
		count, isMarker := counts[sub.Name]
		if !isMarker || i == 0 || tree.Sub[i-1].Op != syntax.OpStar {
			continue
		}
		if least, most, valid := parseCount(count); valid {
			star := tree.Sub[i-1]
			tree.Sub[i-1] = &syntax.Regexp{Op: syntax.OpRepeat, Min: least, Max: most, Sub: star.Sub}
			delete(counts, sub.Name)
		}
	}
}

// parseCount parses "3", "3," or "3,5". most is -1 if there is no limit.
func parseCount(count string) (least, most int, valid bool) {
	number := func(digits string) int {
		n, _ := strconv.ParseInt(digits, 10, 32) // the largest value if it is out of range
		return int(n)
	}
	first, second, isRange := strings.Cut(count, ",")
	switch least = number(first); {
	case !isRange:
		return least, least, true
	case second == "":
		return least, -1, true
	}
	return least, number(second), least <= number(second)
}

// matchLong runs a program as a set of states, one character at a time. It pays for the states that it
// visits, which for an anchored pattern are a few at each character however long the program is.
func matchLong(program *syntax.Prog, text string, spend func(steps int) bool) bool {
	const statesPerStep = 4
	if !spend(1 + len(program.Inst)/(16*schema.PatternWorkPerStep)) {
		return false
	}
	visitedAt := make([]int32, len(program.Inst)) // for each state, 1 + the last offset at which it was visited
	var pending, next []uint32                    // the states before and after the current character
	previous := rune(-1)
	for offset := 0; ; {
		current, width := utf8.DecodeRuneInString(text[offset:])
		if width == 0 {
			current = -1
		}
		pending = append(pending, uint32(program.Start)) // a match may begin anywhere
		for i := 0; i < len(pending); i++ {
			if visitedAt[pending[i]] == int32(offset+1) {
				continue
			}
			visitedAt[pending[i]] = int32(offset + 1)
			switch state := &program.Inst[pending[i]]; state.Op {
			case syntax.InstMatch:
				return true
			case syntax.InstFail:
			case syntax.InstAlt, syntax.InstAltMatch:
				pending = append(pending, state.Out, state.Arg)
			case syntax.InstCapture, syntax.InstNop:
				pending = append(pending, state.Out)
			case syntax.InstEmptyWidth:
				if state.MatchEmptyWidth(previous, current) {
					pending = append(pending, state.Out)
				}
			default:
				if state.MatchRune(current) {
					next = append(next, state.Out)
				}
			}
		}
		if width == 0 || !spend(1+len(pending)/statesPerStep) {
			return false
		}
		pending, next = next, pending[:0]
		previous = current
		offset += width
	}
}
