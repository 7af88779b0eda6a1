package sample

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/brianvoe/gofakeit/v7/data"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// maxStringLength keeps a schema's minimum length from exhausting memory.
const maxStringLength = 1 << 16

// oneOf picks from one of gofakeit's word lists. Its generators would add 12 MB to the binary: they use
// text/template, so the linker would have to keep every exported method of the program.
func oneOf(words []string) func(*Generator) string {
	return func(g *Generator) string { return pick(g, words) }
}

var firstName, lastName, noun = oneOf(data.Person["first"]), oneOf(data.Person["last"]), oneOf(data.Word["noun_common"])

// texts are the kinds of string, by the name of their placeholder. Addresses are in the ranges that
// are reserved for examples, so that a consumer under test contacts nobody.
var texts = map[string]func(*Generator) string{
	"city": oneOf(data.Address["city"]), "country": oneOf(data.Address["country_abr"]), "color": oneOf(data.Colors["safe"]),
	"company": oneOf(data.Company["name"]), "currency": oneOf(data.Currency["short"]), "category": oneOf(data.Product["category"]),
	"product": oneOf(data.Product["name"]), "firstname": firstName, "lastname": lastName, "word": noun,

	"name":     func(g *Generator) string { return firstName(g) + " " + lastName(g) },
	"username": func(g *Generator) string { return slug(lastName(g)) + strconv.Itoa(g.between(1, 99)) },
	"email":    func(g *Generator) string { return slug(firstName(g)) + "." + slug(lastName(g)) + "@example.com" },
	"hostname": func(g *Generator) string { return slug(noun(g)) + ".example.com" },
	"url":      func(g *Generator) string { return "https://example.com/" + slug(noun(g)) },
	"ipv4":     func(g *Generator) string { return fmt.Sprintf("192.0.2.%d", g.between(1, 254)) },
	"ipv6":     func(g *Generator) string { return fmt.Sprintf("2001:db8::%x", g.between(1, 0xffff)) },
	"phone":    func(g *Generator) string { return fmt.Sprintf("+1-202-555-01%02d", g.between(0, 99)) },
	"zip":      func(g *Generator) string { return strconv.Itoa(g.between(10000, 99999)) },
	"date":     func(g *Generator) string { return g.instant().Format(time.DateOnly) },
	"time":     func(g *Generator) string { return g.instant().Format(time.RFC3339) },
	"street": func(g *Generator) string {
		return fmt.Sprintf("%d %s %s", g.between(1, 999), lastName(g), pick(g, data.Address["street_name"]))
	},
	"sentence": func(g *Generator) string {
		return fmt.Sprintf("This %s is %s, and offers %s.", pick(g, data.Product["name"]), pick(g, data.Product["adjective"]), pick(g, data.Product["benefit"]))
	},
	"uuid": func(g *Generator) string { // of version 4
		a, b := g.random.Uint64(), g.random.Uint64()
		return fmt.Sprintf("%08x-%04x-4%03x-%04x-%012x", a>>32, a>>16&0xffff, a&0xfff, 0x8000|b>>50, b&(1<<48-1))
	},
}

// A span is the range of a kind of number.
type span struct{ min, max, step float64 }

var spans = map[string]span{
	"age": {18, 80, 1}, "price": {1, 500, 0.01}, "quantity": {1, 10, 1}, "year": {1990, 2025, 1},
	"latitude": {-90, 90, 0.0001}, "longitude": {-180, 180, 0.0001},
}

// synonyms map the words of fields' names, and the formats of JSON Schema, to kinds.
var synonyms = map[string]string{
	"id": "uuid", "key": "uuid", "guid": "uuid", "user": "username", "customer": "name", "author": "name", "surname": "lastname",
	"productname": "product", "item": "product", "itemname": "product", "companyname": "company", "address": "street", "emailaddress": "email",
	"ip": "ipv4", "ipaddress": "ipv4", "host": "hostname", "uri": "url", "link": "url", "phonenumber": "phone", "colour": "color",
	"countrycode": "country", "currencycode": "currency", "zipcode": "zip", "postcode": "zip", "postalcode": "zip",
	"description": "sentence", "comment": "sentence", "message": "sentence", "text": "sentence", "note": "sentence", "title": "sentence",
	"at": "time", "timestamp": "time", "ts": "time", "datetime": "time", "created": "time", "updated": "time",
	"amount": "price", "total": "price", "cost": "price", "count": "quantity", "qty": "quantity", "lat": "latitude", "lon": "longitude", "lng": "longitude",
}

// kinds returns the names of the placeholders that take no arguments.
func kinds() []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(texts)), maps.Keys(spans))
	slices.Sort(names)
	return names
}

// kindOf returns the kind that the last two words of a name suggest, or else the last, or "".
func kindOf(name string) string {
	var words []string
	var previous rune
	for _, r := range name {
		if !unicode.IsLetter(previous) || unicode.IsUpper(r) && unicode.IsLower(previous) {
			words = append(words, "")
		}
		words[len(words)-1] += slug(string(r))
		previous = r
	}
	for start := max(len(words)-2, 0); start < len(words); start++ {
		word := strings.Join(words[start:], "")
		if kind := cmp.Or(synonyms[word], word); texts[kind] != nil || spans[kind] != (span{}) {
			return kind
		}
	}
	return ""
}

func slug(s string) string {
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, s)
}

func singular(name string) string { return strings.TrimSuffix(name, "s") }

func pick[T any](g *Generator, choices []T) T { return choices[g.random.IntN(len(choices))] }

func (g *Generator) between(least, most int) int { return least + g.random.IntN(most-least+1) }
func (g *Generator) flip() bool                  { return g.random.IntN(2) == 0 }
func (g *Generator) letter() rune                { return rune(g.between('a', 'z')) }

func (g *Generator) instant() time.Time {
	const month = 30 * 24 * 60 * 60
	return time.Unix(g.now.Unix()-int64(g.random.IntN(month)), 0).UTC()
}

func (g *Generator) stringFor(o schema.Outline, name string) string {
	generate := texts[cmp.Or(kindOf(o.Format), kindOf(name))]
	switch {
	case o.Layout != "":
		return g.instant().Format(o.Layout)
	case o.Format == "time":
		return g.instant().Format("15:04:05Z")
	case o.Format == "base64":
		return base64.StdEncoding.EncodeToString([]byte(noun(g)))
	case o.Pattern != "":
		return g.matching(o.Pattern)
	case generate == nil:
		generate = noun
	}
	s := []rune(generate(g))
	length := int(min(clamp(float64(len(s)), o), maxStringLength))
	for len(s) < length {
		s = append(s, g.letter())
	}
	return string(s[:length])
}

func (g *Generator) numberFor(o schema.Outline, name string) jsontree.Value {
	kind := kindOf(name)
	s := cmp.Or(spans[kind], span{1, 1000, 0.01})
	switch now := float64(g.now.UnixMilli()); {
	case strings.EqualFold(name, "id"):
		s = span{float64(g.number), float64(g.number), 1}
	case kind == "time" && clamp(now, o) == now:
		return literal(strconv.FormatInt(g.instant().UnixMilli(), 10))
	}
	if o.Kind == schema.KindInteger {
		s.step = 1
	}
	if o.Step >= s.step || o.Step > 0 && math.Abs(math.Remainder(s.step, o.Step)) > s.step/1e6 {
		s.step = o.Step
	}
	switch width := s.max - s.min; { // a range outside the bounds moves inside them
	case o.Min != nil && *o.Min > s.max:
		s.min, s.max = *o.Min, *o.Min+max(width, 1000)
	case o.Max != nil && *o.Max <= s.min:
		s.min, s.max = *o.Max-max(width, 1000), *o.Max
		if *o.Max > 0 {
			s.min = 0
		}
	}
	s.min, s.max = clamp(s.min, o), clamp(s.max, o)
	for o.Kind == schema.KindNumber && o.Step == 0 && s.max > s.min && s.step > (s.max-s.min)/10 {
		s.step /= 10
	}
	return g.numberIn(s)
}

// numberIn returns a multiple of the step, which is inside the span if any is.
func (g *Generator) numberIn(s span) jsontree.Value {
	first, last := math.Ceil(s.min/s.step), math.Floor(s.max/s.step)
	steps := first + math.Floor(g.random.Float64()*max(last-first+1, 0))
	_, decimals, _ := strings.Cut(strconv.FormatFloat(s.step, 'f', -1, 64), ".")
	return literal(strconv.FormatFloat(steps*s.step, 'f', len(decimals), 64))
}
