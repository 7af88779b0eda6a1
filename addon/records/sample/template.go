package sample

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// A Template generates a key or a value.
type Template func(*Generator) []byte

// A filler generates a part of a template.
type filler func(*Generator) jsontree.Value

// ParseJSON reads a JSON document whose strings may have placeholders, such as "{{email}}". A string
// that is just the placeholder of a number or a boolean loses its quotes.
func ParseJSON(document []byte) (Template, error) {
	root, err := jsontree.ParseDocument(document)
	if err != nil {
		return nil, fmt.Errorf("want JSON, with each placeholder inside a string: %w", err)
	}
	fill, err := parseValue(*root)
	return func(g *Generator) []byte { return jsontree.Style{}.Append(nil, new(fill(g))) }, err
}

// ParseText reads plain text with placeholders.
func ParseText(s string) (Template, error) {
	fill, err := parseString(s)
	return func(g *Generator) []byte { return append([]byte{}, fill(g).Text...) }, err
}

func constant(v jsontree.Value) filler { return func(*Generator) jsontree.Value { return v } }

func parseValue(v jsontree.Value) (_ filler, err error) {
	if v.Kind == jsontree.String {
		return parseString(v.Text)
	}
	items := make([]filler, len(v.Items))
	for i, item := range v.Items {
		items[i], err = parseValue(item)
		if err != nil {
			return nil, err
		}
	}
	return func(g *Generator) jsontree.Value {
		filled := v
		filled.Items = make([]jsontree.Value, len(items))
		for i, fill := range items {
			filled.Items[i] = fill(g)
			filled.Items[i].Key = v.Items[i].Key
		}
		return filled
	}, nil
}

func parseString(s string) (filler, error) {
	var parts []filler
	for s != "" {
		before, rest, opened := strings.Cut(s, "{{")
		if before != "" {
			parts = append(parts, constant(text(before)))
		}
		if !opened {
			break
		}
		inside, after, closed := strings.Cut(rest, "}}")
		placeholder, err := parsePlaceholder(strings.Fields(inside))
		if !closed {
			err = errors.New("it lacks the closing }}")
		}
		if err != nil {
			return nil, fmt.Errorf("the placeholder %q: %w", schema.Abbreviate(inside), err)
		}
		parts = append(parts, placeholder)
		s = after
	}
	if len(parts) == 1 {
		return parts[0], nil
	}
	return func(g *Generator) jsontree.Value {
		var joined strings.Builder
		for _, fill := range parts {
			joined.WriteString(fill(g).Text)
		}
		return text(joined.String())
	}, nil
}

func parsePlaceholder(words []string) (filler, error) {
	if len(words) == 0 {
		return nil, errors.New("it is empty")
	}
	switch name, arguments := words[0], words[1:]; {
	case name == "number":
		s, err := parseSpan(arguments)
		return func(g *Generator) jsontree.Value { return g.numberIn(s) }, err
	case name == "pick" && len(arguments) > 0:
		return func(g *Generator) jsontree.Value { return text(pick(g, arguments)) }, nil
	case len(arguments) > 0:
	case name == "seq":
		return func(g *Generator) jsontree.Value { return literal(strconv.FormatInt(g.number, 10)) }, nil
	case name == "bool":
		return func(g *Generator) jsontree.Value { return literal(strconv.FormatBool(g.flip())) }, nil
	case texts[name] != nil:
		return func(g *Generator) jsontree.Value { return text(texts[name](g)) }, nil
	case spans[name] != span{}:
		return func(g *Generator) jsontree.Value { return g.numberIn(spans[name]) }, nil
	}
	return nil, fmt.Errorf("want number MIN MAX, pick WORD..., seq, bool, %s", strings.Join(kinds(), ", "))
}

// parseSpan reads MIN and MAX. The numbers get as many decimals as the longer of them.
func parseSpan(arguments []string) (span, error) {
	const maxDigits = 15 // which a float64 holds exactly
	err := fmt.Errorf("want number MIN MAX, in ascending order and with at most %d digits", maxDigits)
	if len(arguments) != 2 {
		return span{}, err
	}
	var bounds [2]float64
	decimals := 0
	for i, argument := range arguments {
		whole, fraction, _ := strings.Cut(argument, ".")
		if _, bad := strconv.ParseInt(whole+fraction, 10, 64); bad != nil {
			return span{}, err
		}
		bounds[i], _ = strconv.ParseFloat(argument, 64) // it has only a sign, digits and a point
		decimals = max(decimals, len(fraction))
	}
	step := math.Pow10(-decimals)
	if bounds[0] > bounds[1] || max(-bounds[0], bounds[1], 1)/step >= math.Pow10(maxDigits) {
		return span{}, err
	}
	return span{bounds[0] - step/2, bounds[1] + step/2, step}, nil // so that rounding excludes neither bound
}
