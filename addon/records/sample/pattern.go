package sample

import (
	"regexp/syntax"
	"unicode"
)

// matching returns a string that probably matches a regular expression, or "" if Go cannot parse that.
func (g *Generator) matching(pattern string) string {
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return ""
	}
	return string(g.appendMatch(nil, parsed))
}

func (g *Generator) appendMatch(out []rune, re *syntax.Regexp) []rune {
	const extraRepeats = 6
	least, most := 1, 1 // repeats of the parts
	switch re.Op {
	case syntax.OpLiteral:
		return append(out, re.Rune...)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return append(out, g.letter())
	case syntax.OpCharClass:
		return g.appendMember(out, re.Rune)
	case syntax.OpAlternate:
		return g.appendMatch(out, pick(g, re.Sub))
	case syntax.OpQuest:
		least = 0
	case syntax.OpStar:
		least, most = 0, extraRepeats
	case syntax.OpPlus:
		most = 1 + extraRepeats
	case syntax.OpRepeat:
		least, most = re.Min, re.Max
		if most < 0 {
			most = least + extraRepeats
		}
	}
	for repeats := g.between(least, most); repeats > 0 && len(out) < maxStringLength; repeats-- {
		for _, part := range re.Sub {
			out = g.appendMatch(out, part)
		}
	}
	return out
}

// appendMember prefers the letters and digits of ASCII. ranges has the first and last rune of each.
func (g *Generator) appendMember(out, ranges []rune) []rune {
	var plain, others []rune
	for i := 0; i < len(ranges); i += 2 {
		others = append(others, ranges[i])
		for r := ranges[i]; r <= min(ranges[i+1], 'z'); r++ {
			if unicode.IsLetter(r) || unicode.IsDigit(r) {
				plain = append(plain, r)
			}
		}
	}
	switch {
	case len(plain) > 0:
		return append(out, pick(g, plain))
	case len(others) > 0:
		return append(out, pick(g, others))
	}
	return out
}
