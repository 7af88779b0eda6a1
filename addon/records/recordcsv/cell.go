package recordcsv

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/encoding/charmap"

	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// maxChoices bounds the search of a field's alternatives, which can nest.
const maxChoices = 100

// missingInR is what R writes for a missing value.
const missingInR = "NA"

// A cellType says how a cell becomes JSON. Nothing is guessed from the cell: 01234 may be a postcode.
type cellType struct {
	text      bool     // any string; without it, symbols and time, the cell is JSON
	symbols   []string // the strings of an enum, as JSON
	time      bool     // a string, never a count of the field's unit: a spreadsheet counts from another day
	timestamp bool     // the field takes only RFC 3339 or null, so a number can only be a time
	boolean   bool
	integer   bool                // a whole number is spelled as one
	bytes     func([]byte) string // unless nil, the field takes bytes but no text, and this spells them
	nullable  bool                // an empty cell is null
}

func typeOf(o schema.Outline) (t cellType) {
	pending := []schema.Outline{o}
	takesOthers, takesFractions, takesText := false, false, false
	for i := 0; i < len(pending) && i < maxChoices; i++ {
		o := pending[i]
		isTime := o.Layout != "" || o.Format == "date-time"
		t.time = t.time || isTime
		if o.Kind == schema.KindString {
			t.symbols = append(t.symbols, o.Literals...)
			t.text = t.text || !isTime && len(o.Literals) == 0
			switch {
			case o.Latin1:
				t.bytes = latin1
			case o.Format == "base64":
				t.bytes = base64.StdEncoding.EncodeToString
			default:
				takesText = true
			}
		}
		t.nullable = t.nullable || o.Kind == schema.KindNull
		t.boolean = t.boolean || o.Kind == schema.KindBoolean
		t.integer = t.integer || o.Kind == schema.KindInteger
		takesFractions = takesFractions || o.Kind == schema.KindNumber
		takesOthers = takesOthers || o.Layout != time.RFC3339Nano && o.Kind != schema.KindNull && o.Kind != schema.KindChoice
		for _, choice := range o.Choices {
			pending = append(pending, choice())
		}
	}
	t.timestamp = t.time && !takesOthers
	t.integer = t.integer && !takesFractions
	if takesText {
		t.bytes = nil
	}
	return t
}

func latin1(data []byte) string {
	text, _ := charmap.ISO8859_1.NewDecoder().Bytes(data) // every byte is a character
	return string(text)
}

// toJSON returns nil for an empty cell whose field should get its default.
func (t cellType) toJSON(cell string) ([]byte, error) {
	if digits, isBytea := strings.CutPrefix(cell, `\x`); isBytea && t.bytes != nil { // as PostgreSQL writes bytes
		if data, err := hex.DecodeString(digits); err == nil {
			return jsontree.AppendString(nil, t.bytes(data)), nil
		}
	}
	trimmed := strings.TrimSpace(cell)
	isText := t.text || len(t.symbols) > 0 && slices.Contains(t.symbols, string(jsontree.AppendString(nil, cell)))
	switch {
	case t.nullable && (cell == "" || cell == missingInR && !isText):
		return []byte("null"), nil
	case isText:
		return jsontree.AppendString(nil, cell), nil
	case trimmed == "" || cell == missingInR:
		return nil, nil
	case t.timestamp:
		return jsontree.AppendString(nil, recordjson.SpellTime(spellMilliseconds(trimmed))), recordjson.CheckZone(trimmed)
	case t.time:
		return jsontree.AppendString(nil, recordjson.SpellTime(trimmed)), nil
	case len(t.symbols) > 0:
		return jsontree.AppendString(nil, trimmed), nil
	case strings.EqualFold(trimmed, "true"), t.boolean && strings.EqualFold(trimmed, "t"): // as spreadsheets and PostgreSQL write it
		return []byte("true"), nil
	case strings.EqualFold(trimmed, "false"), t.boolean && strings.EqualFold(trimmed, "f"):
		return []byte("false"), nil
	case !json.Valid([]byte(trimmed)):
		return nil, fmt.Errorf("%q is not JSON, such as 1234.5, true or [1]", schema.Abbreviate(cell))
	case t.integer:
		return []byte(spellInteger(trimmed)), nil
	}
	return []byte(trimmed), nil
}

// asKey returns a valid cell as the value spells it, or "" if it is missing. Otherwise the rows of one ID would get
// different keys and partitions, depending on the program that wrote them. A string stays as it is.
func (t cellType) asKey(cell string) string {
	value, _ := t.toJSON(cell)
	switch {
	case value == nil, string(value) == "null":
		return ""
	case value[0] == '"':
		return cell
	}
	return string(value)
}

// floatOfInteger matches a whole number that pandas or R has kept as a float: 3.0 or 1.5e+05. A
// spreadsheet's 1.23457E+11 is rounded, and 3.000 may be three thousand.
var floatOfInteger = regexp.MustCompile(`^-?[0-9]+(\.0|(\.[0-9]+)?e\+[0-9]+)$`)

// spellInteger returns such a number as an integer, unless the float may have lost digits of it.
func spellInteger(cell string) string {
	const exactBelow = 1e15
	if !floatOfInteger.MatchString(cell) {
		return cell
	}
	n, err := strconv.ParseFloat(cell, 64)
	if err != nil || math.Abs(n) >= exactBelow || n != math.Trunc(n) {
		return cell
	}
	return strconv.FormatInt(int64(n), 10)
}

// spellMilliseconds returns milliseconds since 1970 in RFC 3339, and any other cell as it is. A number of
// another length is more likely in another unit, or a date such as 202601311000.
func spellMilliseconds(cell string) string {
	ms, err := strconv.ParseInt(cell, 10, 64)
	if err != nil || ms < 1e12 || ms >= 1e13 {
		return cell
	}
	return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano)
}
