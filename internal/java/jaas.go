package java

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"sluice/internal/textfile"
)

// LoginModule is one JAAS entry: CLASS FLAG NAME=VALUE...;
type LoginModule struct {
	Class   string
	Options map[string]string
}

var (
	space       = regexp.MustCompile(`^(?:\s|//[^\r\n]*|/\*(?s:.*?)\*/)*`)
	wordPattern = regexp.MustCompile(`^(?:"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|[^\s"'=;{}/]+)`)
	escape      = regexp.MustCompile(`\\(?:[0-3][0-7]{2}|[0-7]{1,2}|.)`)
)

// jaasParser keeps the first error. Errors give a position but no input, which may be a password.
type jaasParser struct {
	text   string
	offset int   // of the first byte of text that is not yet parsed
	err    error // the first error; later ones do not replace it
}

// ParseInlineJAAS parses a value of sasl.jaas.config, which must have exactly one module.
func ParseInlineJAAS(text string) ([]LoginModule, error) {
	p := &jaasParser{text: text}
	m := p.module()
	if p.rest() != "" {
		p.fail("only one login module")
	}
	return []LoginModule{m}, p.err
}

// maxFileBytes limits a JAAS file.
const maxFileBytes = 4 << 20

// ReadJAASSection returns the modules of the first of the named sections that a file has.
func ReadJAASSection(path string, names ...string) ([]LoginModule, error) {
	text, err := textfile.ReadFile(path, maxFileBytes)
	if err != nil {
		return nil, err
	}
	sections, err := ParseJAAS(string(text))
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if modules, ok := sections[name]; ok {
			return modules, checkExpanded(modules)
		}
	}
	return nil, nil
}

func checkExpanded(modules []LoginModule) error {
	for _, m := range modules {
		for name, value := range m.Options {
			if strings.Contains(value, "${") { // the placeholder itself would become the password
				return fmt.Errorf("option %s: Java system properties are not expanded", name)
			}
		}
	}
	return nil
}

// ParseJAAS parses sections of the form NAME { MODULE... };
func ParseJAAS(text string) (map[string][]LoginModule, error) {
	p := &jaasParser{text: text}
	sections := map[string][]LoginModule{}
	for p.err == nil && p.rest() != "" {
		if strings.HasPrefix(p.rest(), "#") {
			p.fail("a section name; comments start with //")
		}
		name := p.word("a section name")
		if _, repeated := sections[name]; repeated {
			p.fail("a unique section name")
		}
		p.expect("{")
		sections[name] = nil
		for p.err == nil && !p.accept("}") {
			sections[name] = append(sections[name], p.module())
		}
		p.expect(";")
	}
	return sections, p.err
}

func (p *jaasParser) module() LoginModule {
	const flags = "required, requisite, sufficient or optional"
	m := LoginModule{Class: p.word("a login module"), Options: map[string]string{}}
	if !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(p.word(flags))) {
		p.fail(flags)
	}
	for p.err == nil && !p.accept(";") {
		name := p.word(`an option or ";"`)
		p.expect("=")
		m.Options[name] = p.word("a value")
	}
	return m
}

// rest skips white space and comments, and returns the remaining input.
func (p *jaasParser) rest() string {
	p.offset += len(space.FindString(p.text[p.offset:]))
	return p.text[p.offset:]
}

func (p *jaasParser) accept(symbol string) bool {
	found := strings.HasPrefix(p.rest(), symbol)
	if found {
		p.offset += len(symbol)
	}
	return found
}

func (p *jaasParser) expect(symbol string) {
	if !p.accept(symbol) {
		p.fail(strconv.Quote(symbol))
	}
}

func (p *jaasParser) word(expected string) string {
	word := wordPattern.FindString(p.rest())
	p.offset += len(word)
	if word == "" {
		p.fail(expected)
	} else if word[0] == '"' || word[0] == '\'' {
		return escape.ReplaceAllStringFunc(word[1:len(word)-1], unescape)
	}
	return word
}

// unescape decodes an escape sequence of Java's StreamTokenizer.
func unescape(sequence string) string {
	if code, err := strconv.ParseUint(sequence[1:], 8, 8); err == nil {
		return string(rune(code))
	}
	if i := strings.IndexByte("abfnrtv", sequence[1]); i >= 0 {
		return "\a\b\f\n\r\t\v"[i : i+1]
	}
	return sequence[1:]
}

func (p *jaasParser) fail(expected string) {
	if p.err == nil {
		before := p.text[:p.offset]
		p.err = fmt.Errorf("invalid JAAS at line %d, column %d: expected %s",
			1+strings.Count(before, "\n"), p.offset-strings.LastIndexByte(before, '\n'), expected)
	}
}
