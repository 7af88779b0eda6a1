package hocon

import (
	"maps"
	"slices"
	"strings"
)

// A resolver evaluates one level of a value at a time, and only when it is needed. A substitution can
// thus name a sibling, whose parent is not resolved yet.
type resolver struct {
	root    *node
	environ []string
	depth   int // of the calls to resolve and evaluate in progress
	steps   int // the nodes and bytes handled so far
}

// enter counts a call and its cost. The caller must call leave, also after an error.
func (r *resolver) enter(line, cost int) error {
	r.depth++
	r.steps += cost
	if r.depth > 2*maxDepth || r.steps > maxSteps {
		return errorAt(line, "the substitutions form a cycle, or make the document too large")
	}
	return nil
}

func (r *resolver) leave() { r.depth-- }

// resolve returns the whole value of a key's definitions.
func (r *resolver) resolve(definitions []*node) (Value, error) {
	n, err := r.merge(definitions)
	if n == nil || err != nil {
		return Value{}, err
	}
	defer r.leave()
	if err := r.enter(n.line, len(n.fields)); err != nil {
		return Value{}, err
	}
	v := Value{Kind: n.kind, Line: n.line, Text: n.text}
	if n.kind == Object {
		v.Fields = map[string]Value{}
	}
	for _, key := range slices.Sorted(maps.Keys(n.fields)) { // in order, so that the error is always the same
		field, err := r.resolve(n.fields[key])
		if err != nil {
			return Value{}, err
		}
		if field.Kind != Null {
			v.Fields[key] = field
		}
	}
	return v, nil
}

// merge returns the last of a key's definitions, joined with the objects directly before it, or nil if
// none is defined. A definition that refers to its own key sees only the earlier ones.
func (r *resolver) merge(definitions []*node) (*node, error) {
	if own := slices.IndexFunc(definitions, func(n *node) bool { return n.busy }); own >= 0 {
		definitions = definitions[:own]
	}
	var objects []*node // last first
	for _, definition := range slices.Backward(definitions) {
		n, err := r.evaluate(definition)
		if err != nil || n != nil && n.kind != Object && objects == nil {
			return n, err
		}
		if n != nil && n.kind != Object {
			break
		}
		if n != nil {
			objects = append(objects, n)
		}
	}
	slices.Reverse(objects)
	return r.join(objects), nil
}

// join returns the object that has the definitions of all these, or nil if there are none.
func (r *resolver) join(objects []*node) *node {
	switch len(objects) {
	case 0:
		return nil
	case 1:
		return objects[0]
	}
	joined := &node{kind: Object, line: objects[len(objects)-1].line, fields: map[string][]*node{}}
	for _, object := range objects {
		for key, definitions := range object.fields {
			r.steps += len(definitions)
			if r.steps > maxSteps { // the next call to enter fails
				return joined
			}
			joined.fields[key] = append(joined.fields[key], definitions...)
		}
	}
	return joined
}

// evaluate replaces a substitution or a concatenation by a node of some kind, or by nil if it is undefined.
func (r *resolver) evaluate(n *node) (*node, error) {
	defer r.leave()
	if err := r.enter(n.line, 1); err != nil || n.path == nil && n.parts == nil {
		return n, err
	}
	n.busy = true
	defer func() { n.busy = false }()
	if n.path != nil {
		return r.substitute(n)
	}
	return r.concatenate(n)
}

// find returns the node at a path, or nil.
func (r *resolver) find(path []string) (found *node, err error) {
	found = r.root
	for _, key := range path {
		if found != nil && err == nil {
			found, err = r.merge(found.fields[key])
		}
	}
	return found, err
}

func (r *resolver) substitute(n *node) (*node, error) {
	found, err := r.find(slices.Concat(n.mount, n.path))
	if found == nil && err == nil && len(n.mount) > 0 {
		found, err = r.find(n.path)
	}
	if found != nil || err != nil {
		return found, err
	}
	name := strings.Join(n.path, ".")
	for _, pair := range slices.Backward(r.environ) {
		if value, named := strings.CutPrefix(pair, name+"="); named {
			return &node{kind: Text, line: n.line, text: value}, nil
		}
	}
	if n.optional {
		return nil, nil
	}
	return nil, errorAt(n.line, "${%.200s} is defined neither in the file nor in the environment, or only by itself", name)
}

func (r *resolver) concatenate(n *node) (*node, error) {
	var text strings.Builder
	var objects []*node
	defined, kinds := false, map[Kind]bool{} // without the blanks, which may stand between any parts
	for _, part := range n.parts {
		value, err := r.evaluate(part)
		if err != nil {
			return nil, err
		}
		if value == nil {
			continue
		}
		defined = true
		if !part.blank {
			kinds[max(value.kind, Text)] = true
		}
		if value.kind == Object {
			objects = append(objects, value)
		}
		r.steps += len(value.text)
		text.WriteString(value.text)
	}
	switch {
	case len(kinds) > 1:
		return nil, errorAt(n.line, "a value mixes text, lists and objects: is a comma or a new line missing?")
	case kinds[Object]:
		return r.join(objects), nil
	case kinds[List]:
		return &node{kind: List, line: n.line}, nil
	case defined:
		return &node{kind: Text, line: n.line, text: text.String()}, nil
	}
	return nil, nil
}
