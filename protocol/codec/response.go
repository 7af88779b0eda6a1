package codec

import (
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// codePlan locates the error codes and messages in a response struct and its nested structs.
type codePlan struct {
	own     int // index of the field ErrorCode; -1 for none
	message int // index of ErrorMessage; -1 for none
	fields  []codeField
}

type codeField struct {
	index int
	plan  *codePlan // of the element
}

var codePlans sync.Map // reflect.Type of a struct to *codePlan

func planCodes(t reflect.Type) *codePlan {
	if plan, ok := codePlans.Load(t); ok {
		return plan.(*codePlan)
	}
	plan := &codePlan{own: -1, message: -1}
	for i := range t.NumField() {
		field := t.Field(i)
		element := field.Type
		if field.Name == "ErrorCode" && element.Kind() == reflect.Int16 {
			plan.own = i
			continue
		}
		if field.Name == "ErrorMessage" && element == reflect.TypeFor[*string]() {
			plan.message = i
			continue
		}
		if element.Kind() == reflect.Slice || element.Kind() == reflect.Pointer {
			element = element.Elem()
		}
		if element.Kind() != reflect.Struct || !field.IsExported() || element == reflect.TypeFor[kmsg.Tags]() {
			continue
		}
		if inner := planCodes(element); inner.own >= 0 || len(inner.fields) > 0 {
			plan.fields = append(plan.fields, codeField{i, inner})
		}
	}
	codePlans.Store(t, plan)
	return plan
}

// HasCode reports whether the error code is anywhere in a response.
func HasCode(response kmsg.Response, code int16) bool {
	found := false
	EachCode(response, func(c int16) { found = found || c == code })
	return found
}

// EachCode calls f for every error code in a response, successes included.
func EachCode(response kmsg.Response, f func(code int16)) {
	eachResult(response, func(p *codePlan, v reflect.Value) { f(int16(v.Field(p.own).Int())) })
}

// eachResult calls f for every part of a response that has an error code.
func eachResult(response kmsg.Response, f func(p *codePlan, v reflect.Value)) {
	v := reflect.ValueOf(response).Elem()
	planCodes(v.Type()).walk(v, f)
}

// ErrStringTooLong is returned for a response that Kafka's protocol cannot represent.
var ErrStringTooLong = fmt.Errorf("cannot encode the response: a string exceeds %d bytes", MaxStringBytes)

// AppendResponse appends the encoded response to dst. An error message that quotes client input can
// exceed MaxStringBytes. AppendResponse truncates it, which modifies response; Kafka would return
// UNKNOWN_SERVER_ERROR. For any other string over the limit, it returns ErrStringTooLong.
func AppendResponse(dst []byte, response kmsg.Response) ([]byte, error) {
	if dst == nil {
		dst = []byte{} // kmsg reports failure as nil, so an empty encoding must not be nil
	}
	if encoded := response.AppendTo(dst); encoded != nil {
		return encoded, nil
	}
	eachResult(response, truncateMessage)
	if encoded := response.AppendTo(dst); encoded != nil {
		return encoded, nil
	}
	return nil, ErrStringTooLong
}

func truncateMessage(p *codePlan, v reflect.Value) {
	if p.message < 0 {
		return
	}
	if message, _ := v.Field(p.message).Interface().(*string); message != nil && len(*message) > MaxStringBytes {
		short := strings.ToValidUTF8((*message)[:MaxStringBytes], "")
		v.Field(p.message).Set(reflect.ValueOf(&short))
	}
}

func (p *codePlan) walk(v reflect.Value, f func(p *codePlan, v reflect.Value)) {
	if p.own >= 0 {
		f(p, v)
	}
	for _, field := range p.fields {
		switch inner := v.Field(field.index); inner.Kind() {
		case reflect.Slice:
			for i := range inner.Len() {
				field.plan.walk(inner.Index(i), f)
			}
		case reflect.Pointer:
			if !inner.IsNil() {
				field.plan.walk(inner.Elem(), f)
			}
		default:
			field.plan.walk(inner, f)
		}
	}
}
