package recordcsv

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/recordjson"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/jsontree"
)

// tableForm returns the conversion of a row into a record whose value is a JSON object. With doubtsNA,
// it warns of the first NA that it cannot tell from a text.
func tableForm(names []string, o Options, doubtsNA bool) (conversion, error) {
	for _, name := range append(slices.Clip(o.JSONColumns), o.KeyColumn) {
		if name != "" && find(names, name) < 0 {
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
	for _, name := range o.JSONColumns {
		if at := find(names, name); at >= 0 {
			types[at] = cellType{nullable: true, boolean: true}
		}
	}
	keyAt := find(names, o.KeyColumn)
	if keyAt >= 0 {
		types[keyAt].integer = true // see asKey
	}
	var keyType *cellType
	if o.KeySchema != nil {
		keyType = new(typeOf(*o.KeySchema))
	}
	return func(cells []string, quoted []bool) (d recordjson.Decoded, err error) {
		d.Record = &kgo.Record{Partition: -1}
		d.FromTable = true
		d.Value, err = objectOf(members, types, cells, quoted)
		if doubtsNA && hasTextNA(types, cells) {
			doubtsNA = false
			o.Warn(`NA stays text in a column of strings; if R has written it for a missing value, use write.csv(na = "")`)
		}
		if err != nil || keyAt < 0 {
			return d, err
		}
		switch key := types[keyAt].asKey(cells[keyAt]); {
		case key == "":
		case keyType != nil:
			d.Key, err = keyType.toJSON(key)
		default:
			d.Key = []byte(key)
		}
		return d, err
	}, nil
}

func hasTextNA(types []cellType, cells []string) bool {
	for i, t := range types {
		if t.text && cells[i] == missingInR {
			return true
		}
	}
	return false
}

// find returns the place of a name, if need be ignoring case, or -1.
func find(names []string, name string) int {
	if at := slices.Index(names, name); at >= 0 {
		return at
	}
	return slices.IndexFunc(names, func(other string) bool { return strings.EqualFold(other, name) })
}

// memberFor returns the name and type of the schema's field for a column. Any other column is text.
func (o Options) memberFor(column string) (name string, t cellType) {
	var fields []string
	if o.ValueSchema != nil {
		for _, f := range o.ValueSchema.Fields {
			fields = append(fields, f.Name)
		}
	}
	if at := find(fields, column); at >= 0 {
		return fields[at], typeOf(o.ValueSchema.Fields[at].Outline())
	}
	return column, cellType{text: true}
}

func objectOf(names []string, types []cellType, cells []string, quoted []bool) ([]byte, error) {
	object := []byte{'{'}
	for i, name := range names {
		t := types[i]
		if t.text && quoted[i] { // an empty string, and no missing value
			t.nullable = false
		}
		value, err := t.toJSON(cells[i])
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
