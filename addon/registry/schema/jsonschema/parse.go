package jsonschema

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// The drafts, by number or year.
const (
	draft4    = 4
	draft6    = 6
	draft7    = 7
	draft2019 = 2019
	draft2020 = 2020
)

// A resource is a text, or a subschema with its own $id. References are relative to it.
type resource struct {
	document *document
	root     *jsontree.Value
	base     *url.URL
	draft    int

	anchors        map[string]*node
	dynamicAnchors map[string]*node // $recursiveAnchor is the one named "#"
}

// A document is the schema's text or that of an import.
type document struct {
	name string // empty for the schema itself
	text string
}

// A parser builds the nodes of a schema and its imports. The first error sticks, and later steps
// then do no harm, so that each keyword needs no check of its own.
type parser struct {
	err error

	nodes    map[*jsontree.Value]*node
	children map[*node][]*node // the subschemas that apply to a value; not the definitions
	byURL    map[string]*resource
	byName   map[string]*resource                           // the imports
	members  map[*jsontree.Value]map[string]*jsontree.Value // of the objects that a pointer has passed
	dynamic  []*node                                        // those with a dynamic anchor

	patterns        map[string]*pattern
	patternBudget   patternBudgets
	tracksEvaluated bool
	values          int // in the documents parsed so far
}

// Parse parses a JSON Schema. A $ref selects an import by its name or its $id, and never loads a
// file or URL.
func Parse(source schema.Source) (*Schema, error) {
	if err := source.Check(); err != nil {
		return nil, err
	}
	p := &parser{
		nodes: map[*jsontree.Value]*node{}, children: map[*node][]*node{},
		byURL: map[string]*resource{}, byName: map[string]*resource{},
		members:  map[*jsontree.Value]map[string]*jsontree.Value{},
		patterns: map[string]*pattern{}, patternBudget: patternBudgets{schema.MaxPatternInstructions, schema.MaxPatternInstructions},
	}
	root, err := p.parseDocument(&document{text: source.Text}, &url.URL{Scheme: "schema", Path: "/"}, draft7)
	if err != nil {
		return nil, err
	}
	for _, imported := range source.Imports {
		location, err := root.resource.base.Parse(imported.Name)
		if err != nil {
			location = &url.URL{Scheme: "schema", Path: "/" + imported.Name}
		}
		n, err := p.parseDocument(&document{imported.Name, imported.Text}, location, root.resource.draft)
		if err != nil {
			return nil, err
		}
		p.byName[imported.Name] = n.resource
	}
	p.resolveFrom(root)
	if p.err != nil {
		return nil, p.err
	}
	s := &Schema{root: root, canonical: string(jsontree.Style{}.Append(nil, root.source)), tracksEvaluated: p.tracksEvaluated}
	s.bytes = len(p.nodes)*bytesPerNode + p.values*bytesPerValue
	for _, compiled := range p.patterns {
		s.instructions += compiled.instructions
	}
	return s, nil
}

func (d *document) wrap(err error) error {
	if d.name == "" {
		return err
	}
	return fmt.Errorf("reference %q: %w", schema.Abbreviate(d.name), err)
}

func (p *parser) fail(in *resource, at *jsontree.Value, format string, args ...any) {
	if p.err == nil {
		p.err = in.document.wrap(jsontree.ErrorAt(in.document.text, int(at.Offset), format, args...))
	}
}

func (p *parser) parseDocument(d *document, location *url.URL, defaultDraft int) (*node, error) {
	tree, err := jsontree.ParseSchema(d.text)
	if err != nil {
		return nil, d.wrap(err)
	}
	p.values += tree.Count()
	r := &resource{
		document: d, root: tree, base: location, draft: draftOf(tree, defaultDraft),
		anchors: map[string]*node{}, dynamicAnchors: map[string]*node{},
	}
	p.register(r)
	return p.parseNode(tree, r), p.err
}

func draftOf(v *jsontree.Value, fallback int) int {
	declared := v.Get("$schema")
	if !declared.Is(jsontree.String) {
		return fallback
	}
	for name, draft := range map[string]int{
		"/draft-04/": draft4, "/draft-06/": draft6, "/draft-07/": draft7, "/2019-09/": draft2019, "/2020-12/": draft2020,
	} {
		if _, path, _ := strings.Cut(strings.Replace(declared.Text, "/draft/", "/", 1), "json-schema.org"); strings.HasPrefix(path, name) {
			return draft
		}
	}
	return fallback
}

func withoutFragment(location *url.URL) string {
	text, _, _ := strings.Cut(location.String(), "#")
	return text
}

func (p *parser) register(r *resource) {
	if key := withoutFragment(r.base); p.byURL[key] == nil {
		p.byURL[key] = r
	}
}

// identify records the node's $id and anchors, and moves it into its own resource if it is one.
func (p *parser) identify(n *node) {
	v, outer := n.source, n.resource
	id := v.Get("$id")
	if outer.draft == draft4 {
		id = v.Get("id")
	}
	if id.Is(jsontree.String) && (outer.draft >= draft2019 || v.Get("$ref") == nil || v == outer.root) {
		address, anchor, _ := strings.Cut(id.Text, "#")
		if base, err := outer.base.Parse(address); err == nil && address != "" {
			if len(base.String()) > maxURLBytes {
				p.fail(outer, id, "%w", schema.Exceeded("the $id is longer than %d bytes", maxURLBytes))
				return
			}
			if v != outer.root {
				n.resource = &resource{
					document: outer.document, root: v, draft: draftOf(v, outer.draft),
					anchors: map[string]*node{}, dynamicAnchors: map[string]*node{},
				}
			}
			n.resource.base = base
			p.register(n.resource)
		}
		if anchor != "" {
			n.resource.anchors[anchor] = n
		}
	}
	if anchor := v.Get("$anchor"); anchor.Is(jsontree.String) {
		n.resource.anchors[anchor.Text] = n
	}
	if anchor := v.Get("$dynamicAnchor"); anchor.Is(jsontree.String) {
		n.resource.anchors[anchor.Text] = n
		n.resource.dynamicAnchors[anchor.Text] = n
		p.dynamic = append(p.dynamic, n)
	}
	if v.Get("$recursiveAnchor").IsTrue() && v == n.resource.root {
		n.resource.dynamicAnchors["#"] = n
		p.dynamic = append(p.dynamic, n)
	}
}

const maxURLBytes = 4 * schema.MaxNameBytes

// resolveFrom resolves the references that validation can reach. As in Confluent's registry, one in
// an unused definition may dangle.
func (p *parser) resolveFrom(root *node) {
	var reached []*node
	seen := map[*node]bool{}
	reach := func(nodes ...*node) {
		for _, n := range nodes {
			if n != nil && !seen[n] {
				seen[n] = true
				reached = append(reached, n)
			}
		}
	}
	reach(root)
	for i := 0; i < len(reached) && p.err == nil; i++ {
		n := reached[i]
		n.ref = p.resolve(n, "$ref")
		reach(n.ref)
		n.dynamicRef = p.resolveDynamic(n)
		if n.dynamicRef != nil {
			reach(n.dynamicRef.target)
		}
		reach(p.children[n]...)
		reach(p.dynamic...)
		p.dynamic = nil
	}
	for _, n := range reached {
		end := n
		for range schema.MaxNesting {
			if end != nil {
				end = end.ref
			}
		}
		if end != nil {
			p.fail(n.resource, n.source, "the $ref leads only to other references, in a circle or more than %d times", schema.MaxNesting)
		}
	}
}

func (p *parser) resolveDynamic(n *node) *dynamicRef {
	keyword := map[int]string{draft2019: "$recursiveRef", draft2020: "$dynamicRef"}[n.resource.draft]
	if keyword == "" {
		return nil
	}
	target := p.resolve(n, keyword)
	if target == nil {
		return nil
	}
	_, anchor, _ := strings.Cut(n.source.Get(keyword).Text, "#")
	if n.resource.draft == draft2019 {
		anchor = "#"
	}
	if target.resource.dynamicAnchors[anchor] != target {
		anchor = ""
	}
	return &dynamicRef{target, anchor}
}

// resolve returns the target of the node's reference, or nil if it lacks the keyword.
func (p *parser) resolve(n *node, keyword string) *node {
	ref := n.source.Get(keyword)
	if ref == nil {
		return nil
	}
	if ref.Kind != jsontree.String {
		p.fail(n.resource, ref, "%q must be a string, not %s", keyword, ref.Describe())
		return nil
	}
	address, fragment, _ := strings.Cut(ref.Text, "#")
	in := p.findResource(n.resource, address)
	if in == nil && strings.Contains(address, "://json-schema.org/") {
		// A property that holds a schema. Its contents are not checked.
		return p.parseNode(&jsontree.Value{Kind: jsontree.Bool, Text: "true"}, n.resource)
	}
	if in == nil {
		p.fail(n.resource, ref, "%w", &schema.MissingError{
			Name: address, In: n.resource.document.name,
			Reason: ref.Describe() + " is not among the schema's references, and is never loaded from a file or URL",
		})
		return nil
	}
	if unescaped, err := url.PathUnescape(fragment); err == nil {
		fragment = unescaped
	}
	target := in.anchors[fragment]
	if fragment == "" || fragment[0] == '/' {
		target = p.followPointer(in, fragment)
	}
	if target == nil {
		p.fail(n.resource, ref, "%s points to nothing", ref.Describe())
	}
	return target
}

func (p *parser) findResource(from *resource, address string) *resource {
	if address == "" {
		return from
	}
	if location, err := from.base.Parse(address); err == nil && p.byURL[withoutFragment(location)] != nil {
		return p.byURL[withoutFragment(location)]
	}
	return p.byName[address]
}

func (p *parser) followPointer(in *resource, pointer string) *node {
	v := in.root
	for _, token := range strings.Split(pointer, "/")[1:] {
		v = p.member(v, strings.ReplaceAll(strings.ReplaceAll(token, "~1", "/"), "~0", "~"))
		if v == nil {
			return nil
		}
	}
	return p.parseNode(v, in)
}

// member returns a member of an object or an element of an array, or nil.
func (p *parser) member(v *jsontree.Value, token string) *jsontree.Value {
	if p.members[v] == nil {
		index := map[string]*jsontree.Value{}
		for i := range v.Items {
			key := v.Items[i].Key
			if v.Kind == jsontree.Array {
				key = strconv.Itoa(i)
			}
			index[key] = &v.Items[i]
		}
		p.members[v] = index
	}
	return p.members[v][token]
}
