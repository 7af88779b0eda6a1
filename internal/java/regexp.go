package java

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// The patterns and replacements of principal mapping rules get the meaning that they have in Java.
// Those for which RE2 cannot do that are refused.

// A Pattern is a compiled regular expression.
type Pattern struct {
	anywhere *regexp.Regexp
	whole    *regexp.Regexp // anchored at both ends
	behind   *regexp.Regexp // matches from the start of a text, after its first character
}

// hasClassOperator finds [a[b]] and [a&&b], which RE2 accepts with a different meaning than Java.
var hasClassOperator = regexp.MustCompile(`^(?:\\.|[^\\])*?\[(?:\\.|[^\\\]])*(?:\[|&&)`).MatchString

// CompilePattern parses a pattern.
func CompilePattern(pattern string) (p *Pattern, err error) {
	if hasClassOperator(pattern) {
		return nil, errors.New("nested and intersected character classes are not supported")
	}
	compile := func(expression string) (compiled *regexp.Regexp) {
		if err == nil {
			compiled, err = regexp.Compile(expression)
		}
		return compiled
	}
	p = &Pattern{compile(pattern), compile(`^(?:` + pattern + `)$`), compile(`^(?s:.)(?:` + pattern + `)`)}
	if err != nil {
		return nil, fmt.Errorf("%w (patterns are RE2: no lookaround or backreferences)", err)
	}
	return p, nil
}

// Matches reports whether the pattern matches all of text.
func (p *Pattern) Matches(text string) bool { return p.whole.MatchString(text) }

// A Replacement substitutes for the matches of a pattern.
type Replacement struct {
	pattern  *Pattern
	template string // for Regexp.Expand
	// MissingGroup is set if a number refers to no group. The reference then stays as text.
	MissingGroup bool
}

var replacementPart = regexp.MustCompile(`\\.|\$(?:\d+|\{\w+\})?`)

// Replacement parses a replacement, in which $1 and ${name} refer to groups.
func (p *Pattern) Replacement(text string) (r Replacement, err error) {
	r.pattern = p
	template := replacementPart.ReplaceAllStringFunc(text, func(part string) string {
		switch {
		case part[0] == '\\':
			return strings.ReplaceAll(part[1:], "$", "$$")
		case part == "$", part[1] == '{' && p.anywhere.SubexpIndex(strings.Trim(part, "${}")) < 0:
			err = fmt.Errorf("%s in the replacement names no group", part)
		case part[1] != '{':
			reference, found := groupReference(part[1:], p.anywhere.NumSubexp())
			r.MissingGroup = r.MissingGroup || !found
			return reference
		}
		return part
	})
	r.template = template
	return r, err
}

// groupReference translates $digits. Java takes the longest prefix that numbers a group.
func groupReference(digits string, groups int) (reference string, found bool) {
	for end := len(digits); end > 0; end-- {
		if n, err := strconv.Atoi(digits[:end]); err == nil && n <= groups {
			return fmt.Sprintf("${%d}%s", n, digits[end:]), true
		}
	}
	return "$$" + digits, false
}

// First replaces the first match.
func (r Replacement) First(text string) string {
	match := r.pattern.anywhere.FindStringSubmatchIndex(text)
	if match == nil {
		return text
	}
	return text[:match[0]] + r.expand(text, match) + text[match[1]:]
}

// All replaces every match.
func (r Replacement) All(text string) string {
	var result strings.Builder
	copied := 0
	for _, match := range r.pattern.anywhere.FindAllStringSubmatchIndex(text, -1) {
		start, end := match[0], match[1]
		result.WriteString(text[copied:start] + r.expand(text, match))
		copied = end
		// Unlike Go, Java also replaces an empty match right after another: .*/x/ yields "xx".
		if start < end && len(r.pattern.behind.FindString(text[end-1:])) == 1 {
			result.WriteString(r.expand("", nil))
		}
	}
	return result.String() + text[copied:]
}

func (r Replacement) expand(text string, match []int) string {
	return string(r.pattern.anywhere.ExpandString(nil, r.template, text, match))
}

// ChangeCase applies the suffix of a rule: "L" for lower case, "U" for upper case, or "".
func ChangeCase(name, suffix string) string {
	switch suffix {
	case "L":
		return strings.ToLower(name)
	case "U":
		return strings.ToUpper(name)
	}
	return name
}
