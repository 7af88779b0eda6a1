// Package sample generates plausible JSON documents from a schema's outline or from a template. The
// same seed and time give the same documents within a release.
package sample

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

const (
	// attempts is how many documents may fail their check before a schema counts as unsatisfiable.
	attempts = 200
	// Beyond thriftyDepth or thriftyValues, a document gets only the containers that it needs.
	thriftyDepth, thriftyValues = 4, 200
	maxDepth, maxValues         = 64, 100_000
)

var errEndless = fmt.Errorf("a document needs more than %d values or %d levels", maxValues, maxDepth)

// Generator makes the keys and values of a series of records. It is not safe for concurrent use.
type Generator struct {
	random *rand.Rand
	now    time.Time // all times are in the month before it
	number int64     // of the current record, from 1; Next advances it
}

// New returns a generator. Call Next before each record.
func New(seed uint64, now time.Time) *Generator {
	return &Generator{random: rand.New(rand.NewPCG(seed, 0)), now: now}
}

// Next begins a record.
func (g *Generator) Next() { g.number++ }

// Document returns a document that fits the outline and passes check.
func (g *Generator) Document(o schema.Outline, check func(document []byte) error) (_ []byte, err error) {
	for attempt := range attempts {
		d := &document{Generator: g, sparse: attempt > 1}
		var v jsontree.Value
		v, err = d.value(o, "", 0)
		if err != nil {
			continue
		}
		text := jsontree.Style{}.Append(nil, &v)
		if err = check(text); err == nil {
			return text, nil
		}
	}
	return nil, fmt.Errorf("found no document that fits the schema: %w", err)
}

// document is one attempt.
type document struct {
	*Generator
	// sparse leaves out optional fields at random, in case they cannot all be there.
	sparse bool
	values int // generated so far
}

func (d *document) thrifty(depth int) bool { return depth > thriftyDepth || d.values > thriftyValues }

// value generates the value of a field, whose name suggests what is plausible.
func (d *document) value(o schema.Outline, name string, depth int) (jsontree.Value, error) {
	d.values++
	switch {
	case depth > maxDepth || d.values > maxValues:
		return jsontree.Value{}, errEndless
	case len(o.Literals) > 0:
		return literal(pick(d.Generator, o.Literals)), nil
	}
	switch o.Kind {
	case schema.KindBoolean:
		return literal(fmt.Sprint(d.flip())), nil
	case schema.KindInteger, schema.KindNumber:
		return d.numberFor(o, name), nil
	case schema.KindString:
		return text(d.stringFor(o, name)), nil
	case schema.KindObject:
		return d.object(o, depth)
	case schema.KindArray, schema.KindMap:
		return d.collection(o, name, depth)
	case schema.KindChoice:
		if len(o.Choices) == 0 {
			return jsontree.Value{}, errors.New("a union is empty")
		}
		return d.value(d.choose(o.Choices, depth), name, depth)
	}
	return literal("null"), nil
}

// choose makes null rare, except where the document must end.
func (d *document) choose(choices []func() schema.Outline, depth int) (o schema.Outline) {
	const draws = 3
	for range draws {
		o = pick(d.Generator, choices)()
		if o.Kind != schema.KindNull {
			break
		}
	}
	for i := 0; d.thrifty(depth) && isContainer(o) && i < len(choices); i++ {
		if other := choices[i](); !isContainer(other) {
			return other
		}
	}
	return o
}

func isContainer(o schema.Outline) bool { return o.Kind >= schema.KindObject }

func (d *document) object(o schema.Outline, depth int) (jsontree.Value, error) {
	chosen, sizes := map[string]string{}, map[string]int{} // by group
	for _, f := range o.Fields {
		if f.Group == "" {
			continue
		}
		sizes[f.Group]++
		if d.random.IntN(sizes[f.Group]) == 0 {
			chosen[f.Group] = f.Name
		}
	}
	object := jsontree.Value{Kind: jsontree.Object}
	for _, f := range o.Fields {
		outline := f.Outline()
		if f.Group != "" && chosen[f.Group] != f.Name || f.Optional && (d.thrifty(depth) && isContainer(outline) || d.sparse && d.flip()) {
			continue
		}
		member, err := d.value(outline, f.Name, depth+1)
		if err != nil {
			return object, err
		}
		member.Key = f.Name
		object.Items = append(object.Items, member)
	}
	return object, nil
}

func (d *document) collection(o schema.Outline, name string, depth int) (jsontree.Value, error) {
	size := float64(d.between(1, 3))
	if d.thrifty(depth) {
		size = 0
	}
	collection := jsontree.Value{Kind: jsontree.Array}
	if o.Kind == schema.KindMap {
		collection.Kind = jsontree.Object
	}
	for i := 0; float64(i) < clamp(size, o); i++ {
		element, err := d.value(o.Element(i), singular(name), depth+1)
		if err == nil && o.Kind == schema.KindMap {
			var key jsontree.Value
			key, err = d.value(*o.Key, "", depth)
			element.Key = key.Text
		}
		if err != nil {
			return collection, err
		}
		if collection.Get(element.Key) == nil { // always in an array
			collection.Items = append(collection.Items, element)
		}
	}
	return collection, nil
}

func clamp(n float64, o schema.Outline) float64 {
	if o.Max != nil {
		n = min(n, *o.Max)
	}
	if o.Min != nil {
		n = max(n, *o.Min)
	}
	return n
}

func text(s string) jsontree.Value { return jsontree.Value{Kind: jsontree.String, Text: s} }

// literal returns a value that prints as the given JSON.
func literal(json string) jsontree.Value { return jsontree.Value{Kind: jsontree.Number, Text: json} }
