package avro

// A string for a decimal has two meanings. Applications put amounts in quotes, and Avro's JSON encoding
// writes the bytes of the unscaled number, so "2" is either 2.00 or 0.50. The encoder refuses a string
// for which both meanings are likely. A number without quotes, and a string that consists of escapes,
// have only one.

import (
	"bytes"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"sluice/internal/addon/registry/schema"
	"sluice/internal/addon/registry/schema/jsontree"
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
	size := -1
	if n.kind == kindFixed {
		size = n.size
	}
	if v.Kind == jsontree.Number {
		return n.logical.parseDecimal(v, size)
	}
	data, err := bytesOf(n, v)
	if err != nil {
		return nil, err
	}
	if len(data) > maxDecimalText || !amountText().MatchString(v.Text) || e.isEscaped(v, data) {
		return data, nil
	}
	hasPoint := strings.Contains(v.Text, ".")
	if e.inDefault || e.inAvroJSON {
		// Read as bytes, "12.50" would silently become another number.
		if _, err := strconv.ParseFloat(v.Text, 64); err == nil && hasPoint {
			return nil, fmt.Errorf("write the decimal %s without quotes", v.Describe())
		}
		return data, nil
	}
	asBytes, withinPrecision := n.logical.formatDecimal(data)
	mayBeBytes := withinPrecision && (size < 0 || size == len(data))
	switch {
	case plainNumber().MatchString(v.Text) && (hasPoint || !mayBeBytes):
		return n.logical.parseDecimal(v, size)
	case mayBeBytes:
		return nil, fmt.Errorf("%s is ambiguous for a decimal: write a number without quotes, or %s for the bytes of %s",
			v.Describe(), schema.Abbreviate(string(appendEscaped(nil, data))), schema.Abbreviate(asBytes))
	}
	return nil, fmt.Errorf("expected a decimal, such as 12.5, got %s", v.Describe())
}

// isEscaped reports whether the document spells each byte of the string v as an escape.
func (e *encoder) isEscaped(v *jsontree.Value, data []byte) bool {
	if e.inDefault { // the offset is one in the schema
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
