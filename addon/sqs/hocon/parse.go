package hocon

import (
	"slices"
	"strings"
)

// A node is a value as it is written. It is a concatenation if it has parts, a substitution if it has a
// path, and otherwise of its kind.
type node struct {
	kind Kind
	line int
	text string
	// fields holds all the definitions of each key, in their order.
	fields map[string][]*node
	blank  bool // it is the space between two parts

	parts []*node
	path  []string
	// mount is the path of the object that included a substitution's file. It is looked up there first.
	mount    []string
	optional bool // the substitution may be undefined
	// busy means that the resolver is inside this node, which cannot refer to itself.
	busy bool
}

type parser struct {
	tokens   []token  // the remaining ones; end is never taken
	depth    int      // of the objects and lists that are open
	keys     []string // the path of the value that is being read
	file     string   // that the tokens are from
	includes *includes
}

func parse(text, file string, in *includes) (root *node, err error) {
	tokens, err := scan(text)
	if err != nil {
		return nil, err
	}
	p := &parser{tokens: tokens, file: file, includes: in}
	p.skip(space, newline)
	if p.at("{") {
		root, err = p.object(p.take(), "}")
	} else {
		root, err = p.object(token{line: 1}, end)
	}
	p.skip(space, newline)
	if err == nil && !p.at(end) {
		return nil, p.unexpected("the end of the file")
	}
	return root, err
}

func (p *parser) at(kinds ...string) bool { return slices.Contains(kinds, p.tokens[0].kind) }

func (p *parser) take() token {
	t := p.tokens[0]
	if t.kind != end {
		p.tokens = p.tokens[1:]
	}
	return t
}

func (p *parser) skip(kinds ...string) {
	for p.at(kinds...) {
		p.take()
	}
}

func (p *parser) unexpected(want string) error {
	return errorAt(p.tokens[0].line, "expected %s, but found %.80s", want, p.tokens[0])
}

// sequence reads the elements that follow an opening token, and the closing one.
func (p *parser) sequence(opening token, closing string, element func() error) error {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > maxDepth {
		return errorAt(opening.line, "values are nested more than %d deep", maxDepth)
	}
	p.skip(space, newline)
	for !p.at(closing) {
		if p.at(end) {
			return errorAt(opening.line, "this %s is not closed", opening.text)
		}
		if err := element(); err != nil {
			return err
		}
		p.skip(space)
		if !p.at(newline, ",", closing, end) {
			return p.unexpected("a comma or a new line")
		}
		p.skip(space, newline)
		if p.at(",") {
			p.take()
			p.skip(space, newline)
		}
	}
	p.take()
	return nil
}

func (p *parser) object(opening token, closing string) (*node, error) {
	object := &node{kind: Object, line: opening.line, fields: map[string][]*node{}}
	return object, p.sequence(opening, closing, func() error { return p.field(object) })
}

func (p *parser) field(object *node) error {
	first := p.tokens[0]
	if first.kind == word && first.text == "include" {
		return p.include(object)
	}
	path, err := p.path()
	if err != nil {
		return err
	}
	p.skip(space, newline)
	if !p.at("{", "=", ":", "+=") {
		return p.unexpected(`"=" or "{" after the key ` + strings.Join(path, "."))
	}
	appends := p.at("+=")
	if !p.at("{") {
		p.take()
		p.skip(space, newline)
	}
	outer := p.keys
	p.keys = slices.Concat(outer, path)
	value, err := p.value()
	p.keys = outer
	if err != nil {
		return err
	}
	if appends {
		value = &node{kind: List, line: first.line}
	}
	for _, key := range slices.Backward(path[1:]) {
		value = &node{kind: Object, line: first.line, fields: map[string][]*node{key: {value}}}
	}
	object.fields[path[0]] = append(object.fields[path[0]], value)
	return nil
}

// path reads keys that are joined by dots. The spaces inside a key belong to it.
func (p *parser) path() ([]string, error) {
	p.skip(space)
	if !p.at(word, quoted) {
		return nil, p.unexpected("a key")
	}
	line := p.tokens[0].line
	var keys []string
	var key strings.Builder
	written := false // the key has a character, or is quoted
	for p.at(word, quoted) || p.at(space) && (p.tokens[1].kind == word || p.tokens[1].kind == quoted) {
		t := p.take()
		pieces := []string{t.text}
		if t.kind == word {
			pieces = strings.Split(t.text, ".")
		}
		for i, piece := range pieces {
			if i > 0 && !written {
				return nil, errorAt(line, "a key begins with a dot, or has two in a row: put it in quotes")
			}
			if i > 0 {
				keys = append(keys, key.String())
				key.Reset()
				written = false
			}
			key.WriteString(piece)
			written = written || piece != "" || t.kind == quoted
		}
	}
	if !written || len(keys) >= maxDepth {
		return nil, errorAt(line, "a key ends with a dot, or has more than %d: put it in quotes", maxDepth-1)
	}
	return append(keys, key.String()), nil
}

// value reads the parts of a value, which all begin on one line.
func (p *parser) value() (*node, error) {
	whole := &node{line: p.tokens[0].line}
	for p.at(word, quoted, space, "{", "[", "${", "${?") {
		part, err := p.part()
		if err != nil {
			return nil, err
		}
		whole.parts = append(whole.parts, part)
	}
	if n := len(whole.parts); n > 0 && whole.parts[n-1].blank {
		whole.parts = whole.parts[:n-1]
	}
	switch len(whole.parts) {
	case 0:
		return nil, p.unexpected("a value")
	case 1:
		return whole.parts[0], nil
	}
	return whole, nil
}

func (p *parser) part() (*node, error) {
	t := p.take()
	switch {
	case t.kind == "{":
		return p.object(t, "}")
	case t.kind == "[":
		return &node{kind: List, line: t.line}, p.sequence(t, "]", func() error {
			_, err := p.value()
			return err
		})
	case t.kind == "${" || t.kind == "${?":
		path, err := p.path()
		p.skip(space)
		if err == nil && !p.at("}") {
			err = p.unexpected(`"}" after the substitution`)
		}
		p.take()
		return &node{line: t.line, path: path, optional: t.kind == "${?"}, err
	case t.kind == word && t.text == "null":
		return &node{kind: Null, line: t.line, text: t.text}, nil
	}
	return &node{kind: Text, line: t.line, text: t.text, blank: t.kind == space}, nil
}
