package schemas

import "fmt"

// A jsonGenerator leaves out the edits on which Sluice differs by design (docs/reference/schemas.md).
type jsonGenerator struct {
	variation
	modern bool // draft 2020-12 instead of 7
}

// jsonVersion returns a variant of the schema of a seed.
func jsonVersion(seed, variant uint64) object {
	g := jsonGenerator{variation{seed, variant, 30}, seed%2 == 0}
	root := g.object("r", 2)
	if seed%5 == 0 {
		root = g.schema("r", 2)
	}
	root["$defs"] = object{"shared": g.scalar("shared")}
	if g.modern {
		root["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	}
	return root
}

// maybe gives a schema a keyword in one of three cases.
func (g jsonGenerator) maybe(s object, place, keyword string, values ...any) {
	if choice := g.choose(place+keyword, 3*len(values)); choice < len(values) {
		s[keyword] = values[choice]
	}
}

func (g jsonGenerator) scalar(place string) object {
	s := object{}
	switch g.choose(place+"scalar", 9) {
	case 0, 1:
		s["type"] = oneOf[any](g.variation, place+"string", "string", "string", []string{"string", "null"}, []string{"null", "integer", "string"})
		if g.modern && s["type"] != "string" { // there Confluent's server reports other error types
			break
		}
		g.maybe(s, place, "minLength", 1, 2)
		g.maybe(s, place, "maxLength", 5, 9)
		g.maybe(s, place, "pattern", "^a", "b$")
		g.maybe(s, place, "format", "email", "date")
	case 2, 3:
		s["type"] = oneOf(g.variation, place+"number", "integer", "number")
		g.maybe(s, place, oneOf(g.variation, place+"lower", "minimum", "exclusiveMinimum"), 0, 1.5)
		g.maybe(s, place, "maximum", 10, 20)
		g.maybe(s, place, "multipleOf", 2, 3, 4)
	case 4:
		s["enum"] = oneOf(g.variation, place+"enum", []any{"a"}, []any{"a", "b"}, []any{"b", "c"})
		g.maybe(s, place, "type", "string")
	case 5:
		s["const"] = oneOf(g.variation, place+"const", "a", "b")
	case 6, 7:
		s["type"] = oneOf(g.variation, place+"plain", "boolean", "null", "string")
	}
	g.maybe(s, place, "description", "one", "another")
	return s
}

func (g jsonGenerator) schema(place string, depth int) object {
	switch kind := g.choose(place+"kind", 12); {
	case depth == 0 || kind < 5:
		return g.scalar(place)
	case kind < 7:
		return g.object(place, depth)
	case kind < 9:
		return g.array(place, depth)
	case kind < 10:
		return object{"$ref": "#/$defs/shared"}
	case g.choose(place+"not", 5) == 0:
		return object{"not": g.scalar(place + "n")}
	}
	// The parts have different types, and one aspect each. Confluent's server counts equal parts once,
	// and in the modern drafts it takes the aspects of a part for parts of their own.
	var parts []any
	for i, typ := range []string{"string", "integer", "object"}[:1+g.choose(place+"parts", 3)] {
		part := object{"type": typ}
		g.maybe(part, fmt.Sprint(place, i), []string{"maxLength", "maximum", "maxProperties"}[i], 5, 9)
		parts = append(parts, part)
	}
	return object{oneOf(g.variation, place+"criterion", "anyOf", "oneOf", "allOf"): parts}
}

// seesUnevaluated is false at the root, where "$defs" makes Confluent's server overlook those keywords.
func (g jsonGenerator) seesUnevaluated(place string) bool { return g.modern && place != "r" }

func (g jsonGenerator) rest(s object, place, keyword string) {
	g.maybe(s, place, keyword, false, false, false, true, object{"type": "string"}, object{"type": "number"})
}

func (g jsonGenerator) object(place string, depth int) object {
	properties, required := object{}, []string{}
	for _, name := range []string{"a", "b", "xc"} {
		if g.choose(place+name+"present", 3) == 0 {
			continue
		}
		property := g.schema(place+name, depth-1)
		g.maybe(property, place+name, "default", "a")
		properties[name] = property
		if g.choose(place+name+"required", 3) == 0 {
			required = append(required, name)
		}
	}
	s := object{"type": "object", "properties": properties, "required": required}
	g.maybe(s, place, "maxProperties", 5, 9)
	switch form := g.fixed().choose(place+"rest", 6); {
	case form == 0:
		s["patternProperties"] = object{"^x": object{"type": "string"}}
		s["additionalProperties"] = oneOf[any](g.variation, place+"others", false, object{"type": "string"})
	case form < 3 && g.seesUnevaluated(place):
		g.maybe(s, place, "unevaluatedProperties", false, false, object{"type": "string"}, object{"type": "number"})
		return s
	default:
		g.rest(s, place, "additionalProperties")
	}
	dependencies := "dependencies"
	if g.modern {
		dependencies = "dependentRequired"
	}
	g.maybe(s, place, dependencies, object{"a": []string{"b"}}, object{"a": []string{"b", "xc"}})
	return s
}

func (g jsonGenerator) array(place string, depth int) object {
	s := object{"type": "array"}
	g.maybe(s, place, "minItems", 1, 2)
	g.maybe(s, place, "uniqueItems", true, false)
	tuple := []any{g.schema(place+"0", depth-1), g.scalar(place + "1")}[:1+g.choose(place+"length", 2)]
	switch form := g.choose(place+"form", 5); {
	case form == 0:
	case form < 3:
		s["items"] = tuple[0]
	case g.modern:
		s["prefixItems"] = tuple
		rest := "items"
		if g.seesUnevaluated(place) {
			rest = oneOf(g.fixed(), place+"rest", rest, "unevaluatedItems")
		}
		g.maybe(s, place, rest, false, false, object{"type": "string"}, object{"type": "number"})
	default:
		s["items"] = tuple
		g.rest(s, place, "additionalItems")
	}
	return s
}
