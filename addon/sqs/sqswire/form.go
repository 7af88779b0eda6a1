package sqswire

import (
	"cmp"
	"encoding/base64"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The Query protocol carries the structures of the JSON protocol, so both use the same Go types and
// their JSON names. A form spells out the path to each value, with a list or a map in the singular:
//
//	Attribute.1.Name=DelaySeconds&Attribute.1.Value=5   for   {"Attributes": {"DelaySeconds": "5"}}

const (
	maxParameters = 2000 // a batch of ten messages with ten attributes each has under 400
	maxPathDepth  = 8
)

// Form is a request of the Query protocol.
type Form struct {
	Action string
	root   *parameter
}

// parameter is a node in the tree of a form's dotted names.
type parameter struct {
	value    string
	given    bool // the form has this name, and not only longer ones
	children map[string]*parameter
}

// ParseForm reads URL-encoded parameters. It refuses a name that has two values.
func ParseForm(text string) (Form, error) {
	if strings.Count(text, "&") > maxParameters {
		return Form{}, RequestTooLarge.Errorf("The request is too large: it has more than %d parameters.", maxParameters)
	}
	values, err := url.ParseQuery(strings.ReplaceAll(text, ";", "%3B"))
	if err != nil {
		return Form{}, MalformedQuery.Errorf("The request is not a URL-encoded form: %v.", err)
	}
	f := Form{Action: values.Get("Action"), root: new(parameter)}
	for name, all := range values {
		if !utf8.ValidString(all[0]) {
			return f, InvalidMessageContents.Errorf("The request is not valid Unicode.")
		}
		if len(slices.Compact(all)) > 1 {
			return f, MalformedQuery.Errorf("The parameter %.200s has more than one value.", name)
		}
		p := f.root
		for _, step := range strings.SplitN(name, ".", maxPathDepth) {
			p = p.child(step)
		}
		p.value = all[0]
		p.given = true
	}
	if f.Action == "" {
		return f, MissingAction.Errorf("The request must contain the parameter Action, or be a POST with the header X-Amz-Target.")
	}
	return f, nil
}

func (p *parameter) child(name string) *parameter {
	if p.children == nil {
		p.children = map[string]*parameter{}
	}
	if p.children[name] == nil {
		p.children[name] = new(parameter)
	}
	return p.children[name]
}

// members returns the elements of a list or a map by their numbers. A single one needs no number.
func (p *parameter) members() (members []*parameter) {
	numbers := slices.DeleteFunc(slices.Collect(maps.Keys(p.children)), func(name string) bool {
		return name == "" || strings.Trim(name, "0123456789") != ""
	})
	slices.SortFunc(numbers, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	if p.value != "" || len(numbers) < len(p.children) {
		members = append(members, p)
	}
	for _, number := range numbers {
		members = append(members, p.children[number])
	}
	return members
}

// field is a struct's field as the Query protocol names it.
type field struct {
	name      string
	value     reflect.Value
	omitEmpty bool
}

func fieldsOf(action string, v reflect.Value) (fields []field) {
	for _, f := range reflect.VisibleFields(v.Type()) {
		if f.Anonymous || !f.IsExported() {
			continue
		}
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		name = cmp.Or(name, f.Name)
		if kind := f.Type.Kind(); kind == reflect.Map || kind == reflect.Slice && f.Type.Elem().Kind() != reflect.Uint8 {
			name = memberName(action, name)
		}
		fields = append(fields, field{name, v.FieldByIndex(f.Index), options == "omitempty"})
	}
	return fields
}

// memberName returns the name of each element of a list or a map.
func memberName(action, plural string) string {
	switch plural {
	case "Entries":
		return action + "RequestEntry"
	case "Successful", "Results":
		return action + "ResultEntry"
	case "Failed":
		return "BatchResultErrorEntry"
	}
	return strings.ToUpper(plural[:1]) + strings.TrimSuffix(plural[1:], "s")
}

// keyName returns the name of the key in each element of a map.
func keyName(member string) string {
	if member == "Tag" {
		return "Key"
	}
	return "Name"
}

// Decode fills the struct that in points to. Like the JSON protocol, it ignores unknown parameters.
func (f Form) Decode(in any) error { return f.decode("", f.root, reflect.ValueOf(in).Elem()) }

func (f Form) decode(name string, p *parameter, v reflect.Value) (err error) {
	if p == nil {
		return nil
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(p.value)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return f.decode(name, p, v.Elem())
	case reflect.Int64:
		n, err := strconv.ParseInt(p.value, 10, 64)
		if err != nil {
			return Invalid(name, p.value, "It must be an integer.")
		}
		v.SetInt(n)
	case reflect.Struct:
		for _, field := range fieldsOf(f.Action, v) {
			err = cmp.Or(err, f.decode(field.name, p.children[field.name], field.value))
		}
	case reflect.Map:
		return f.decodeMap(name, p, v)
	case reflect.Slice:
		return f.decodeSlice(name, p, v)
	}
	return err
}

func (f Form) decodeSlice(name string, p *parameter, v reflect.Value) (err error) {
	if v.Type().Elem().Kind() == reflect.Uint8 {
		decoded, err := base64.StdEncoding.DecodeString(p.value)
		if err != nil {
			return Invalid(name, p.value, "It must be in base64.")
		}
		v.SetBytes(decoded)
		return nil
	}
	members := p.members()
	v.Set(reflect.MakeSlice(v.Type(), len(members), len(members)))
	for i, member := range members {
		err = cmp.Or(err, f.decode(name, member, v.Index(i)))
	}
	return err
}

func (f Form) decodeMap(name string, p *parameter, v reflect.Value) (err error) {
	v.Set(reflect.MakeMap(v.Type()))
	for _, member := range p.members() {
		key := member.children[keyName(name)]
		if key == nil || !key.given {
			return Missing(name + "." + keyName(name))
		}
		value := reflect.New(v.Type().Elem()).Elem()
		err = cmp.Or(err, f.decode(name, member.children["Value"], value))
		v.SetMapIndex(reflect.ValueOf(key.value), value)
	}
	return err
}
