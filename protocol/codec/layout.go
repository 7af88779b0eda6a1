package codec

import (
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// layout is the wire format of one struct in one request version. kmsg exposes no schema, so the
// prober derives it from the encoder: a field is present if setting it changes the encoding, and
// tagged if setting it adds more than its own bytes.
type layout struct {
	fields   []wireField
	flexible bool // compact lengths, and tagged fields at the end
}

type wireField struct {
	kind     wireKind
	nullable bool    // null is valid; applies to strings, bytes and arrays
	width    int     // bytes of a fixed field, or of each element of a fixedArray
	memory   int     // bytes of memory for each element of an array
	element  *layout // of structArray, inlineStruct and nullableStruct
}

type wireKind uint8

const (
	fixed       wireKind = iota
	stringField          // string, nullable or not
	bytesField           // []byte: aliases the frame, costs nothing
	fixedArray
	stringArray
	structArray
	inlineStruct
	nullableStruct
)

type layoutID struct{ key, version int16 }

var layouts sync.Map // layoutID to *layout

// layoutOf returns the layout of the body of request, whose version is set.
func layoutOf(request kmsg.Request) *layout {
	id := layoutID{request.Key(), request.GetVersion()}
	if l, ok := layouts.Load(id); ok {
		return l.(*layout)
	}
	sample := newDefault(reflect.TypeOf(request).Elem()).Interface().(kmsg.Request)
	sample.SetVersion(id.version)
	p := prober{flexible: sample.IsFlexible(), encode: func() []byte { return sample.AppendTo(nil) }}
	l, _ := layouts.LoadOrStore(id, p.layout(reflect.ValueOf(sample).Elem()))
	return l.(*layout)
}

// prober derives layouts by modifying a sample request and encoding it.
type prober struct {
	flexible bool
	encode   func() []byte
}

// layout probes the struct v, which is part of the sample.
func (p prober) layout(v reflect.Value) *layout {
	l := &layout{flexible: p.flexible}
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; name == "Version" || name == "UnknownTags" {
			continue
		}
		field := v.Field(i)
		original := reflect.ValueOf(field.Interface())
		if f, ok := p.field(field); ok {
			l.fields = append(l.fields, f)
		}
		if original.IsValid() {
			field.Set(original)
		}
	}
	return l
}

// field probes one field. ok is false if the field is absent or tagged in this version.
func (p prober) field(v reflect.Value) (f wireField, ok bool) {
	switch v.Kind() {
	case reflect.Slice:
		return p.slice(v)
	case reflect.Struct:
		element := p.layout(v)
		return wireField{kind: inlineStruct, element: element}, len(element.fields) > 0
	case reflect.Pointer:
		if v.Type().Elem().Kind() == reflect.Struct {
			before := p.encode()
			v.Set(newDefault(v.Type().Elem()))
			if string(p.encode()) == string(before) {
				return f, false
			}
			return wireField{kind: nullableStruct, element: p.layout(v.Elem())}, true
		}
		f = wireField{kind: stringField, nullable: p.nullable(v, reflect.New(v.Type().Elem()))}
		one := "x"
		_, ok = p.change(v, reflect.ValueOf(&one), 1)
		return f, ok
	case reflect.String:
		_, ok = p.change(v, reflect.ValueOf("x").Convert(v.Type()), 1)
		return wireField{kind: stringField}, ok
	}
	_, ok = p.change(v, different(v), 0)
	return wireField{kind: fixed, width: widthOf(v.Type())}, ok
}

func (p prober) slice(v reflect.Value) (f wireField, ok bool) {
	element := v.Type().Elem()
	nullable := p.nullable(v, elements(v.Type(), 0))
	if element.Kind() == reflect.Uint8 {
		_, ok = p.change(v, reflect.ValueOf([]byte{1}), 1)
		return wireField{kind: bytesField, nullable: nullable}, ok
	}
	none := len(p.encode())
	one, changed := p.change(v, elements(v.Type(), 1), 1<<20)
	two, _ := p.change(v, elements(v.Type(), 2), 1<<20)
	if !changed || one-none != two-one { // a tagged array adds its tag, size and count with the first element
		return f, false
	}
	f = wireField{memory: int(element.Size()), nullable: nullable}
	switch element.Kind() {
	case reflect.Struct:
		v.Set(elements(v.Type(), 1))
		f.kind, f.element = structArray, p.layout(v.Index(0))
	case reflect.String:
		f.kind = stringArray
	default:
		f.kind, f.width = fixedArray, widthOf(element)
	}
	return f, true
}

// nullable reports whether null and empty encode differently.
func (p prober) nullable(v, empty reflect.Value) bool {
	original := reflect.New(v.Type()).Elem()
	original.Set(v)
	defer v.Set(original)
	v.SetZero()
	null := string(p.encode())
	v.Set(empty)
	return string(p.encode()) != null
}

// change sets v and returns the encoded size. ok is false if the encoding is unchanged or grew by
// more than maxGrowth bytes.
func (p prober) change(v, to reflect.Value, maxGrowth int) (size int, ok bool) {
	before := p.encode()
	v.Set(to)
	after := p.encode()
	return len(after), string(after) != string(before) && len(after)-len(before) <= maxGrowth
}

func newDefault(t reflect.Type) reflect.Value {
	v := reflect.New(t)
	if d, ok := v.Interface().(interface{ Default() }); ok {
		d.Default()
	}
	return v
}

// elements returns a slice of n default elements.
func elements(slice reflect.Type, n int) reflect.Value {
	v := reflect.MakeSlice(slice, n, n)
	if slice.Elem().Kind() == reflect.Struct {
		for i := range n {
			v.Index(i).Set(newDefault(slice.Elem()).Elem())
		}
	}
	return v
}

// different returns another value of v's fixed-width type.
func different(v reflect.Value) reflect.Value {
	other := reflect.New(v.Type()).Elem()
	switch v.Kind() {
	case reflect.Bool:
		other.SetBool(!v.Bool())
	case reflect.Float64:
		other.SetFloat(v.Float() + 1)
	case reflect.Array: // a UUID
		other.Set(v)
		other.Index(0).SetUint(v.Index(0).Uint() ^ 1)
	case reflect.Uint16:
		other.SetUint(v.Uint() ^ 1)
	default:
		other.SetInt(v.Int() ^ 1)
	}
	return other
}

// widthOf returns the wire size of a fixed-width type, which equals its size in memory.
func widthOf(t reflect.Type) int { return int(t.Size()) }
