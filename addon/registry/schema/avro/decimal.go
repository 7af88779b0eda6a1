package avro

// A string for a decimal has two meanings. Applications put amounts in quotes, and Avro's JSON encoding
// writes the bytes of the unscaled number, so "2" is either 2.00 or 0.50. Once an input has shown
// that it is in Avro's encoding, its strings are bytes. Until then, the encoder refuses a string for
// which both meanings are likely, and warns if it takes another one for bytes. Messages advise a number
// without quotes, because escapes do not survive every reader: YAML resolves them.

import (
	"bytes"
	"cmp"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// maxDecimalDigits bounds the precision of a decimal that is shown as a number. Conversion takes
// more than linear time, so a longer one is treated as plain bytes.
const maxDecimalDigits = 1000

// maxDecimalText bounds the text that is examined as a number.
const maxDecimalText = 2 * maxDecimalDigits

// amountText matches what people write in the place of an amount. Short strings match only in a few
// forms, because the bytes of many ordinary decimals are printable: "d" is 1.00, and "u0" is 300.00.
var amountText = sync.OnceValue(func() *regexp.Regexp {
	const (
		formatted = `(?:[<>~]=?)?[ .,+$£¥%-]*\d[\d .,+$£¥¢%-]*|\d[eE]\d|\(\d\)`
		shortWord = `--?|\?+|NA|na|[A-Za-z][a-z/][a-z]|[A-Z][A-Z/][A-Z]`
		phrase    = `[\w .,+$£¥%#/()'\xa0-]{4,}`
	)
	return regexp.MustCompile(`^(?:` + formatted + `|` + shortWord + `|` + phrase + `)\r?\n?$`)
})

var plainNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-?\d+(\.\d+)?$`) })

// decimal returns the bytes of a decimal that is given as a number or as a string.
func (e *encoder) decimal(n *node, v *jsontree.Value) ([]byte, error) {
	d := quotedDecimal{Value: v, typ: n.logical, size: -1}
	if n.kind == kindFixed {
		d.size = n.size
	}
	if v.Kind == jsontree.Number {
		return d.asNumber()
	}
	var err error
	d.data, err = bytesOf(n, v)
	if err != nil {
		return nil, err
	}
	if e.inDefault { // it is a part of the schema, and shows nothing about the input
		if d.isFraction() {
			return nil, fmt.Errorf("the schema's default %s is not the bytes of a decimal: give the field a value", v.Describe())
		}
		return d.data, nil
	}
	if d.size < 0 || d.size == len(d.data) {
		d.amount, _ = d.typ.formatDecimal(d.data)
	}
	return e.quoted(d)
}

// A quotedDecimal is a string in the place of a decimal.
type quotedDecimal struct {
	*jsontree.Value
	typ    logical
	size   int    // of a fixed, or -1
	data   []byte // one for each character
	amount string // the number that data encodes, or "" if data does not fit the precision and size
}

func (d quotedDecimal) asNumber() ([]byte, error) { return d.typ.parseDecimal(d.Value, d.size) }

func (d quotedDecimal) isAmountText() bool {
	return len(d.data) <= maxDecimalText && amountText().MatchString(d.Text)
}

// isFraction reports whether the string is a number with a point, such as "12.50" or ".5".
func (d quotedDecimal) isFraction() bool {
	if !strings.Contains(d.Text, ".") || !d.isAmountText() {
		return false
	}
	_, err := strconv.ParseFloat(d.Text, 64)
	return err == nil
}

func (d quotedDecimal) refusal() error {
	if d.amount == "" {
		return fmt.Errorf("expected a decimal, such as 12.5 without quotes, got %s", d.Describe())
	}
	return fmt.Errorf("%s is ambiguous for a decimal: write a number without quotes, which is %s if the string is Avro's bytes",
		d.Describe(), schema.Abbreviate(d.amount))
}

// isBinary reports whether text would not have the character. Tabs and line ends do stray into text, and
// so do the controls above ASCII when Windows-1252 is read as Latin-1.
func isBinary(c rune) bool { return c < ' ' && !unicode.IsSpace(c) }

// quoted returns the bytes of a decimal that the input gives as a string.
func (e *encoder) quoted(d quotedDecimal) ([]byte, error) {
	// Decode prints the bytes that do not fit as a string, and its output is not Avro's encoding.
	fits := d.amount != ""
	if fits && strings.ContainsFunc(d.Text, isBinary) {
		e.seen.isAvroJSON = true
	}
	switch {
	case e.isEscaped(d.Value, d.data):
		return d.data, nil
	case e.seen.isAvroJSON && fits:
		return e.quotedInAvroJSON(d)
	case e.inWrapper && d.isFraction(): // as bytes, "12.50" would silently become another number
		return nil, d.refusal()
	case e.inWrapper:
		return d.data, nil
	case !d.isAmountText():
		e.doubt(textAsBytes, d, "Avro's bytes for "+cmp.Or(d.amount, "no valid number"))
		return d.data, nil
	case plainNumber().MatchString(d.Text) && (d.isFraction() || !fits):
		e.seen.hasNumbers = true
		return d.asNumber()
	}
	return nil, d.refusal()
}

// quotedInAvroJSON reads bytes, except for a number such as "12.50" that someone has added by hand. Fewer
// than one in a million strings of four or more bytes spell a number with a point, but a large file of
// prices does have a "1.5", which is 32230.93. So that is a number only after another one in quotes.
func (e *encoder) quotedInAvroJSON(d quotedDecimal) ([]byte, error) {
	switch {
	case !d.isFraction() || !plainNumber().MatchString(d.Text):
		return d.data, nil
	case len(d.Text) > len("1.5") || e.seen.hasNumbers:
		e.seen.hasNumbers = true
		e.doubt(fractionAsNumber, d, "that number, not as Avro's bytes for "+d.amount)
		return d.asNumber()
	}
	e.doubt(fractionAsBytes, d, "Avro's bytes for "+d.amount)
	return d.data, nil
}

func (e *encoder) doubt(kind doubtKind, d quotedDecimal, meaning string) {
	if e.seen.doubts[kind] == "" {
		e.seen.doubts[kind] = fmt.Sprintf("the decimal %q is read as %s, and others like it get no warning: a number without quotes has only one meaning",
			schema.Abbreviate(d.Text), schema.Abbreviate(meaning))
	}
}

// isEscaped reports whether the document spells each byte of the string v as an escape.
func (e *encoder) isEscaped(v *jsontree.Value, data []byte) bool {
	if len(data) == 0 { // "" usually stands for a missing amount
		return false
	}
	source, escaped := e.document[v.Offset:], appendEscaped(nil, data)
	return len(source) >= len(escaped) && bytes.EqualFold(source[:len(escaped)], escaped)
}

// appendEscaped appends a JSON string with an escape for each byte.
func appendEscaped(to, data []byte) []byte {
	to = append(to, '"')
	for _, c := range data {
		to = fmt.Appendf(to, `\u%04x`, c)
	}
	return append(to, '"')
}

// formatDecimal returns big-endian two's complement bytes as a JSON number, or false if they are no
// decimal of the type.
func (l logical) formatDecimal(data []byte) (string, bool) {
	if len(data) == 0 || len(data) > maxDecimalDigits {
		return "", false
	}
	unscaled := new(big.Int).SetBytes(data)
	if data[0] >= 0x80 {
		unscaled.Sub(unscaled, powerOf(256, len(data)))
	}
	if unscaled.CmpAbs(powerOf(10, l.precision)) >= 0 {
		return "", false
	}
	return new(big.Rat).SetFrac(unscaled, powerOf(10, l.scale)).FloatString(l.scale), true
}

// parseDecimal returns a JSON number as size bytes, or as few as possible if size is negative.
func (l logical) parseDecimal(v *jsontree.Value, size int) ([]byte, error) {
	doesNotFit := func() error {
		return fmt.Errorf("%s does not fit a decimal of precision %d and scale %d", v.Describe(), l.precision, l.scale)
	}
	_, exponent, _ := strings.Cut(strings.ToLower(v.Text), "e")
	if len(v.Text) > maxDecimalText || len(exponent) > len("+999") {
		return nil, doesNotFit()
	}
	number, ok := new(big.Rat).SetString(v.Text)
	if !ok {
		return nil, doesNotFit()
	}
	number.Mul(number, new(big.Rat).SetInt(powerOf(10, l.scale)))
	unscaled := number.Num()
	if !number.IsInt() || unscaled.CmpAbs(powerOf(10, l.precision)) >= 0 {
		return nil, doesNotFit()
	}
	magnitude := unscaled
	if unscaled.Sign() < 0 {
		magnitude = new(big.Int).Not(unscaled)
	}
	needed := magnitude.BitLen()/8 + 1
	if size < 0 {
		size = needed
	}
	if needed > size {
		return nil, doesNotFit()
	}
	return new(big.Int).Mod(unscaled, powerOf(256, size)).FillBytes(make([]byte, size)), nil
}

func powerOf(base int64, exponent int) *big.Int {
	return new(big.Int).Exp(big.NewInt(base), big.NewInt(int64(exponent)), nil)
}
