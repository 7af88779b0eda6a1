package recordcsv

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/addon/records/recordjson"
	"sluice/internal/addon/registry/schema"
	"sluice/internal/addon/registry/schema/jsontree"
)

// maxChoices bounds the search of a field's alternatives, which can nest.
const maxChoices = 100

// A cellType says how a cell becomes JSON. Nothing is guessed from the cell: 01234 may be a postcode.
type cellType struct {
	text      bool // a string; otherwise the cell is JSON
	time      bool // a string, never a count of the field's unit: a spreadsheet counts from another day
	timestamp bool // the field takes only RFC 3339 or null, so a number can only be a time
	nullable  bool // an empty cell is null
}

func typeOf(o schema.Outline) (t cellType) {
	pending := []schema.Outline{o}
	takesOthers := false
	for i := 0; i < len(pending) && i < maxChoices; i++ {
		o := pending[i]
		t.nullable = t.nullable || o.Kind == schema.KindNull
		t.time = t.time || o.Layout != ""
		t.text = t.text || o.Kind == schema.KindString
		takesOthers = takesOthers || o.Layout != time.RFC3339Nano && o.Kind != schema.KindNull && o.Kind != schema.KindChoice
		for _, choice := range o.Choices {
			pending = append(pending, choice())
		}
	}
	t.timestamp = t.time && !takesOthers
	return t
}

// toJSON returns nil for an empty cell whose field should get its default.
func (t cellType) toJSON(cell string) ([]byte, error) {
	trimmed := strings.TrimSpace(cell)
	switch {
	case cell == "" && t.nullable:
		return []byte("null"), nil
	case t.text && !t.time:
		return jsontree.AppendString(nil, cell), nil
	case trimmed == "":
		return nil, nil
	case t.timestamp:
		return jsontree.AppendString(nil, spellMilliseconds(trimmed)), nil
	case t.time:
		return jsontree.AppendString(nil, trimmed), nil
	case strings.EqualFold(trimmed, "true"), strings.EqualFold(trimmed, "false"): // spreadsheets write TRUE
		return []byte(strings.ToLower(trimmed)), nil
	case !json.Valid([]byte(trimmed)):
		return nil, fmt.Errorf("%q is not JSON, such as 1234.5, true or [1]", schema.Abbreviate(cell))
	}
	return []byte(trimmed), nil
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

// tableForm returns the conversion of a row into a record whose value is a JSON object.
func tableForm(names []string, o Options) (func(cells []string) (recordjson.Decoded, error), error) {
	for _, name := range append(slices.Clip(o.JSONColumns), o.KeyColumn) {
		if name != "" && !slices.Contains(names, name) {
			return nil, fmt.Errorf("no column is called %q; the first row has %q", name, schema.Abbreviate(strings.Join(names, ", ")))
		}
	}
	types, members := make([]cellType, len(names)), make([]string, len(names))
	for i, name := range names {
		members[i], types[i] = o.memberFor(name)
		if slices.Contains(members[:i], members[i]) {
			return nil, fmt.Errorf("two columns are called %q", schema.Abbreviate(name))
		}
	}
	keyAt := slices.Index(names, o.KeyColumn)
	var keyType *cellType
	if o.KeySchema != nil {
		keyType = new(typeOf(*o.KeySchema))
	}
	return func(cells []string) (d recordjson.Decoded, err error) {
		d.Record = &kgo.Record{Partition: -1}
		d.FromTable = true
		d.Value, err = objectOf(members, types, cells)
		switch {
		case err != nil || keyAt < 0 || cells[keyAt] == "":
		case keyType != nil:
			d.Key, err = keyType.toJSON(cells[keyAt])
		default:
			d.Key = []byte(cells[keyAt])
		}
		return d, err
	}, nil
}

// memberFor matches a column with a field of the schema, if need be ignoring case.
func (o Options) memberFor(column string) (name string, t cellType) {
	var fields []schema.Field
	if o.ValueSchema != nil {
		fields = o.ValueSchema.Fields
	}
	at := slices.IndexFunc(fields, func(f schema.Field) bool { return f.Name == column })
	if at < 0 {
		at = slices.IndexFunc(fields, func(f schema.Field) bool { return strings.EqualFold(f.Name, column) })
	}
	name, t = column, cellType{text: true}
	if at >= 0 {
		name, t = fields[at].Name, typeOf(fields[at].Outline())
	}
	if slices.Contains(o.JSONColumns, column) {
		t = cellType{nullable: true}
	}
	return name, t
}

func objectOf(names []string, types []cellType, cells []string) ([]byte, error) {
	object := []byte{'{'}
	for i, name := range names {
		value, err := types[i].toJSON(cells[i])
		if err != nil {
			return nil, fmt.Errorf("column %q: %w", name, err)
		}
		if value == nil {
			continue
		}
		if len(object) > 1 {
			object = append(object, ',')
		}
		object = append(append(jsontree.AppendString(object, name), ':'), value...)
	}
	return append(object, '}'), nil
}
