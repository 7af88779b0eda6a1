package sqswire

import (
	"bytes"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// document is a response of the Query protocol. form.go explains its names.
type document struct {
	bytes.Buffer
	action string
}

// ResponseXML returns the response that carries an action's output, which is a struct.
func ResponseXML(action, requestID string, out any) []byte {
	d := &document{action: action}
	return d.root(action+"Response", func() {
		if v := reflect.ValueOf(out); v.NumField() > 0 {
			d.value(action+"Result", v)
		}
		d.element("ResponseMetadata", func() { d.text("RequestId", requestID) })
	})
}

// XML returns the error as a response of the Query protocol.
func (e *Error) XML(requestID string) []byte {
	d, message := new(document), e.Message
	if e == ErrNoQueue {
		message = "The specified queue does not exist for this wsdl version."
	}
	return d.root("ErrorResponse", func() {
		d.element("Error", func() {
			d.text("Type", e.fault())
			d.text("Code", e.Code)
			d.text("Message", message)
			d.text("Detail", "")
		})
		d.text("RequestId", requestID)
	})
}

func (d *document) root(name string, content func()) []byte {
	fmt.Fprintf(d, `<?xml version="1.0"?><%s xmlns="http://queue.amazonaws.com/doc/2012-11-05/">`, name)
	content()
	fmt.Fprintf(d, "</%s>", name)
	return d.Bytes()
}

func (d *document) element(name string, content func()) {
	fmt.Fprintf(d, "<%s>", name)
	start := d.Len()
	content()
	if d.Len() == start {
		d.Truncate(start - len(">"))
		d.WriteString("/>")
		return
	}
	fmt.Fprintf(d, "</%s>", name)
}

func (d *document) text(name, text string) {
	d.element(name, func() { _ = xml.EscapeText(d, []byte(text)) }) // a buffer does not fail
}

func (d *document) value(name string, v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		d.element(name, func() {
			for _, f := range fieldsOf(d.action, v) {
				if !f.omitEmpty || !f.value.IsZero() {
					d.value(f.name, f.value)
				}
			}
		})
	case reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		for _, key := range keys {
			d.element(name, func() {
				d.text(keyName(name), key.String())
				d.value("Value", v.MapIndex(key))
			})
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			d.text(name, base64.StdEncoding.EncodeToString(v.Bytes()))
			return
		}
		for i := range v.Len() {
			d.value(name, v.Index(i))
		}
	default:
		d.text(name, fmt.Sprint(v))
	}
}
