// Package certname maps the subject of a client certificate to a user name, by
// ssl.principal.mapping.rules (KIP-371). Rules are immutable.
package certname

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var (
	ruleSyntax      = regexp.MustCompile(`^(?:DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)
	replacementPart = regexp.MustCompile(`\\.|\$(?:\d+|\{\w+\})?`)
)

// Rules are tried in order; the first that matches a subject decides.
type Rules []rule

type rule struct {
	pattern    *regexp.Regexp // nil for DEFAULT
	whole      *regexp.Regexp // pattern, anchored at both ends
	emptyAtEnd *regexp.Regexp // matches one character if pattern matches the empty text after it
	template   string         // for Regexp.Expand
	letterCase string         // "L", "U" or ""
}

// Parse parses a list of DEFAULT and RULE:pattern/replacement/[LU].
func Parse(text string) (Rules, error) {
	var rules Rules
	for {
		if text = strings.TrimLeft(text, ", \t\r\n"); text == "" {
			return rules, nil
		}
		m := ruleSyntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("rule %d: want DEFAULT or RULE:pattern/replacement/[LU], found %.64q", len(rules)+1, text)
		}
		r := rule{letterCase: m[3]}
		if strings.HasPrefix(text, "RULE:") {
			if err := r.compile(m[1], m[2]); err != nil {
				return nil, fmt.Errorf("rule %d: %w", len(rules)+1, err)
			}
		}
		rules, text = append(rules, r), text[len(m[0]):]
	}
}

func (r *rule) compile(pattern, replacement string) (err error) {
	if hasClassOperator(pattern) {
		return errors.New("nested and intersected character classes are not supported")
	}
	compile := func(expression string) (compiled *regexp.Regexp) {
		if err == nil {
			compiled, err = regexp.Compile(expression)
		}
		return compiled
	}
	r.pattern, r.whole, r.emptyAtEnd = compile(pattern), compile(`^(?:`+pattern+`)$`), compile(`^(?s:.)(?:`+pattern+`)$`)
	if err != nil {
		return fmt.Errorf("%w (patterns are RE2: no lookaround or backreferences)", err)
	}
	r.template = replacementPart.ReplaceAllStringFunc(replacement, func(part string) string {
		switch {
		case part[0] == '\\':
			return strings.ReplaceAll(part[1:], "$", "$$")
		case part == "$", part[1] == '{' && r.pattern.SubexpIndex(strings.Trim(part, "${}")) < 0:
			err = fmt.Errorf("%s in the replacement names no group", part)
		case part[1] != '{':
			return groupReference(part[1:], r.pattern.NumSubexp())
		}
		return part
	})
	return err
}

// hasClassOperator finds [a[b]] and [a&&b], which RE2 accepts with a different meaning than Java.
var hasClassOperator = regexp.MustCompile(`^(?:\\.|[^\\])*?\[(?:\\.|[^\\\]])*(?:\[|&&)`).MatchString

// groupReference translates $digits. Java takes the longest prefix that numbers a group, and Kafka
// keeps a reference to a missing group as text.
func groupReference(digits string, groups int) string {
	for end := len(digits); end > 0; end-- {
		if n, err := strconv.Atoi(digits[:end]); err == nil && n <= groups {
			return fmt.Sprintf("${%d}%s", n, digits[end:])
		}
	}
	return "$$" + digits
}

// Map returns the non-empty user name of a subject.
func (rules Rules) Map(subject string) (string, error) {
	if subject == "" {
		return "", errors.New("the client certificate has an empty subject")
	}
	for i, r := range rules {
		if r.pattern == nil {
			return subject, nil
		}
		if !r.whole.MatchString(subject) {
			continue
		}
		if name := r.replace(subject); name != "" {
			return name, nil
		}
		return "", fmt.Errorf("rule %d of ssl.principal.mapping.rules yields an empty name", i+1)
	}
	return "", errors.New("no rule of ssl.principal.mapping.rules matches the certificate's subject")
}

func (r rule) replace(subject string) string {
	name := r.pattern.ReplaceAllString(subject, r.template)
	// Unlike Go, Java also replaces an empty match right after the last one: .*/x/ yields "xx".
	matches := r.pattern.FindAllStringIndex(subject, -1)
	last := matches[len(matches)-1]
	if end := len(subject); last[0] < end && last[1] == end && r.emptyAtEnd.MatchString(subject[end-1:]) {
		name += string(r.pattern.ExpandString(nil, r.template, "", nil))
	}
	switch r.letterCase {
	case "L":
		return strings.ToLower(name)
	case "U":
		return strings.ToUpper(name)
	}
	return name
}
