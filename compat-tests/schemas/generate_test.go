package schemas

import (
	"encoding/json"
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
)

var seeds = flag.Uint64("seeds", 5000, "how many random cases each differential test tries")

type object = map[string]any

func toJSON(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(text)
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// A variation makes choices that depend on its seed and on their place in a schema. Two variants of
// one seed differ in a few choices, like two versions of a schema.
type variation struct {
	seed, variant uint64
	rarity        int // one in so many choices is the variant's own
}

func (v variation) choose(place string, choices int) int {
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(place))
	if own := rand.New(rand.NewPCG(v.seed*3+v.variant, ^hash.Sum64())); own.IntN(v.rarity) == 0 {
		return own.IntN(choices)
	}
	return rand.New(rand.NewPCG(v.seed, hash.Sum64())).IntN(choices)
}

func oneOf[T any](v variation, place string, choices ...T) T {
	return choices[v.choose(place, len(choices))]
}

// fixed returns the variation whose choices are the same in all variants.
func (v variation) fixed() variation {
	v.variant = 0
	return v
}

type avroGenerator struct {
	variation
	defined []avroType // the named types so far
}

// An avroType is a type's JSON and a way to make documents for it.
type avroType struct {
	json  any
	label string // in a union
	value func(random *rand.Rand, depth int) any
}

func scalar(typ any, label string, values ...any) avroType {
	return avroType{typ, label, func(random *rand.Rand, _ int) any { return pick(random, values...) }}
}

var avroScalars = []avroType{
	scalar("null", "null", nil),
	scalar("boolean", "boolean", true, false),
	scalar("int", "int", 0, -1, 1<<31-1),
	scalar("long", "long", 64, int64(-1<<63)),
	scalar("float", "float", 0.1, -2, 1e30),
	scalar("double", "double", 0.1, 1e-300, 5),
	scalar("bytes", "bytes", "", "\x00ÿ\""),
	scalar(object{"type": "string"}, "string", "", "é\n😀"),
	scalar(object{"type": "long", "logicalType": "timestamp-micros"}, "long", -1, "2025-01-31T12:30:00.5Z", int64(1<<62)),
	scalar(object{"type": "int", "logicalType": "date", "z": []any{json.Number("1.50"), json.Number("1e7"), "\x1f"}}, "int", 1, "0001-01-01"),
	scalar(object{"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}, "bytes", -1.28, 0, 1234567.89),
}

func (g *avroGenerator) typ(place, space string, depth int) avroType {
	kinds := len(avroScalars)
	if depth > 0 {
		kinds += 14
	}
	switch kind := g.choose(place, kinds) - len(avroScalars); {
	case kind < 0:
		return avroScalars[kind+len(avroScalars)]
	case kind < 2:
		return g.collection(place, space, depth, kind == 0)
	case kind < 6:
		return g.union(place, space, depth)
	case kind < 8:
		definition, label, _ := g.named(place, space, "enum")
		symbols := []any{"A", "B", "C"}[g.choose(place+"first", 2) : 2+g.choose(place+"last", 2)]
		definition["symbols"] = symbols
		if g.choose(place+"default", 3) == 0 {
			definition["default"] = "B"
		}
		return g.define(scalar(definition, label, symbols...))
	case kind < 9:
		definition, label, _ := g.named(place, space, "fixed")
		size := g.choose(place+"size", 3)
		definition["size"] = size
		return g.define(scalar(definition, label, "ab"[:size]))
	case kind < 11 && len(g.defined) > 0:
		// The null branch lets a recursive value end.
		used := g.defined[g.choose(place+"use", len(g.defined))]
		if space != "" && !strings.Contains(used.label, ".") {
			return avroScalars[0] // Java cannot name a type without a namespace from inside one
		}
		return avroType{[]any{"null", used.label}, "union", func(random *rand.Rand, depth int) any {
			if depth > 4 || random.IntN(2) == 0 {
				return nil
			}
			return object{used.label: used.value(random, depth+1)}
		}}
	default:
		return g.record(place, space, depth)
	}
}

func (g *avroGenerator) define(t avroType) avroType {
	g.defined = append(g.defined, t)
	return t
}

func (g *avroGenerator) named(place, space, kind string) (definition object, fullName, ownSpace string) {
	name := fmt.Sprint("T", place, g.choose(place+"name", 2))
	definition = object{"type": kind, "name": name}
	if choice := g.choose(place+"space", 6); choice < 3 {
		space = []string{"", "a", "a.b"}[choice]
		definition["namespace"] = space
	}
	if g.choose(place+"alias", 3) == 0 {
		definition["aliases"] = []string{"T" + place + "1", "a.T" + place + "0"}
		definition["doc"], definition["extra"] = "a \"doc\"", object{"k": nil}
	}
	if space != "" {
		name = space + "." + name
	}
	return definition, name, space
}

func (g *avroGenerator) collection(place, space string, depth int, isArray bool) avroType {
	element := g.typ(place+"e", space, depth-1)
	if isArray {
		return avroType{object{"type": "array", "items": element.json}, "array", func(random *rand.Rand, depth int) any {
			return []any{element.value(random, depth+1), element.value(random, depth+1)}[:random.IntN(3)]
		}}
	}
	return avroType{object{"type": "map", "values": element.json}, "map", func(random *rand.Rand, depth int) any {
		return object{pick(random, "k", "é"): element.value(random, depth+1)}
	}}
}

func (g *avroGenerator) union(place, space string, depth int) avroType {
	var branches []avroType
	var texts []any
	for i := range 1 + g.choose(place+"branches", 3) {
		defined := len(g.defined)
		branch := g.typ(fmt.Sprint(place, "b", i), space, depth-1)
		if branch.label == "union" || slices.ContainsFunc(branches, func(t avroType) bool { return t.label == branch.label }) {
			g.defined = g.defined[:defined]
			continue
		}
		branches, texts = append(branches, branch), append(texts, branch.json)
	}
	if branches == nil {
		return avroScalars[0]
	}
	return avroType{texts, "union", func(random *rand.Rand, depth int) any {
		branch := pick(random, branches...)
		if branch.label == "null" {
			return nil
		}
		return object{branch.label: branch.value(random, depth+1)}
	}}
}

func (g *avroGenerator) record(place, space string, depth int) avroType {
	definition, label, space := g.named(place, space, "record")
	var names []string
	var types []avroType
	record := g.define(avroType{definition, label, func(random *rand.Rand, depth int) any {
		value := object{}
		for i, name := range names {
			value[name] = types[i].value(random, depth+1)
		}
		return value
	}})
	fields := []any{}
	for i := range 1 + g.choose(place+"fields", 4) {
		at := fmt.Sprint(place, "f", i)
		name, t := fmt.Sprintf("f%d%d", i, g.choose(at+"name", 2)), g.typ(at, space, depth-1)
		field := object{"name": name, "type": t.json, "order": []string{"ascending", "ignore"}[g.choose(at+"order", 2)]}
		if other := fmt.Sprintf("f%d0", i); other != name && g.choose(at+"alias", 2) == 0 {
			field["aliases"], field["extra"] = []string{other}, 1
		}
		defaults := object{"null": nil, "int": 1, "double": json.Number("12.50"), "string": "", "array": []any{}}
		if value, known := defaults[t.label]; known && g.choose(at+"default", 2) == 0 {
			field["default"] = value
		}
		fields, names, types = append(fields, field), append(names, name), append(types, t)
	}
	definition["fields"] = fields
	return record
}

// avroVersion returns a variant of the schema of a seed.
func avroVersion(seed, variant uint64) avroType {
	g := &avroGenerator{variation: variation{seed, variant, 14}}
	if seed%4 == 0 {
		return g.typ("r", "", 2)
	}
	return g.record("r", "", 3)
}

// randomDocument returns JSON from a small set of values, so that it often meets a randomSchema.
func randomDocument(random *rand.Rand, depth int) any {
	switch kind := random.IntN(4); {
	case depth > 0 && kind == 0:
		list := []any{}
		for range random.IntN(4) {
			list = append(list, randomDocument(random, depth-1))
		}
		return list
	case depth > 0 && kind == 1:
		members := object{}
		for range random.IntN(4) {
			members[pick(random, "a", "b", "ab")] = randomDocument(random, depth-1)
		}
		return members
	default:
		return pick[any](random, nil, true, "", "a", "bé", 0, 1, 2, -3, json.Number("1.0"), json.Number("1.5"), json.Number("20e-1"))
	}
}

// randomSchema returns a JSON Schema that is valid in the draft. It refers to the root only from
// inside an array or object, so that validation ends.
func randomSchema(random *rand.Rand, draft, depth int, nested bool) any {
	if draft > 4 && random.IntN(10) == 0 {
		return random.IntN(3) > 0
	}
	same := func() any { return randomSchema(random, draft, depth-1, nested) }
	inner := func() any { return randomSchema(random, draft, depth-1, true) }
	count := func() any { return random.IntN(3) }
	bound := func() any { return pick[any](random, 0, 1, 1.5) }
	type keyword struct {
		names []string
		since int
		value func() any
	}
	keywords := []keyword{
		{[]string{"type"}, 4, func() any {
			return pick[any](random, "integer", "number", "string", "array", "object", []string{"null", "boolean", "object"})
		}},
		{[]string{"enum"}, 4, func() any { return []any{"x", randomDocument(random, 1)} }},
		{[]string{"const"}, 6, func() any { return randomDocument(random, 1) }},
		{[]string{"minimum", "maximum"}, 4, bound},
		{[]string{"exclusiveMinimum", "exclusiveMaximum"}, 6, bound},
		{[]string{"multipleOf"}, 4, func() any { return pick[any](random, 0.5, 2, 0.3) }},
		{[]string{"minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"}, 4, count},
		{[]string{"minContains", "maxContains"}, 2019, count},
		{[]string{"pattern"}, 4, func() any { return pick(random, "^a", "b.$") }},
		{[]string{"uniqueItems"}, 4, func() any { return true }},
		{[]string{"required"}, 4, func() any { return []string{pick(random, "a", "b")} }},
		{[]string{"dependentRequired"}, 2019, func() any { return object{"a": []string{"b"}} }},
	}
	if nested {
		keywords = append(keywords, keyword{[]string{"$ref"}, 4, func() any { return "#" }})
	}
	if depth > 0 {
		tuple := map[bool]string{true: "prefixItems", false: "items"}[draft == 2020]
		keywords = append(keywords, slices.Repeat([]keyword{
			{[]string{"allOf", "anyOf", "oneOf"}, 4, func() any { return []any{same(), same()} }},
			{[]string{"not"}, 4, same},
			{[]string{"if", "then", "else"}, 7, same},
			{[]string{"items", "additionalItems", "additionalProperties"}, 4, inner},
			{[]string{tuple}, 4, func() any { return []any{inner()} }},
			{[]string{"contains", "propertyNames"}, 6, inner},
			{[]string{"properties", "patternProperties"}, 4, func() any { return object{pick(random, "a", "b"): inner()} }},
			{[]string{"dependencies", "dependentSchemas"}, 4, func() any { return object{"b": same()} }},
			{[]string{"unevaluatedItems", "unevaluatedProperties"}, 2019, inner},
		}, 2)...)
	}
	s := object{}
	for range 1 + random.IntN(4) {
		if k := pick(random, keywords...); k.since <= draft {
			s[pick(random, k.names...)] = k.value()
		}
	}
	if draft < 2019 && s["$ref"] != nil {
		delete(s, "const") // these drafts ignore it beside $ref, and the library does not
	}
	return s
}
